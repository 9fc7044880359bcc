package feature

import "errors"

func addBasic(g *Guard) error {
	if a := g.Spec.Authentication; a != nil && a.Basic != nil {
		return errors.New("it is not supported: remove it")
	}
	return nil
}

func addAPIKey(g *Guard) error {
	if a := g.Spec.Authentication; a != nil && a.APIKey != nil {
		return errors.New("it is not supported: remove it")
	}
	return nil
}
