package feature

import "errors"

func addForward(g *Guard) error {
	if a := g.Spec.Authentication; a != nil && a.Forward != nil {
		return errors.New("it is not supported: remove it")
	}
	return nil
}
