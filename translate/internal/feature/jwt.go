package feature

import "errors"

func addJWT(g *Guard) error {
	if a := g.Spec.Authentication; a != nil && a.JWT != nil {
		return errors.New("it is not supported: remove it")
	}
	return nil
}

func addClaims(g *Guard) error {
	if len(g.Spec.Claims) > 0 {
		return errors.New("it is not supported: remove it")
	}
	return nil
}
