package feature

import "errors"

func addOIDC(g *Guard) error {
	if a := g.Spec.Authentication; a != nil && a.OIDC != nil {
		return errors.New("it is not supported: remove it")
	}
	return nil
}
