package feature

import "errors"

func addLimitsOfStrangers(g *Guard) error {
	if len(g.Spec.RateLimits) > 0 {
		return errors.New("it is not supported: remove it")
	}
	return nil
}

func addLimitsOfUsers(g *Guard) error {
	if len(g.Spec.RateLimits) > 0 {
		return errors.New("it is not supported: remove it")
	}
	return nil
}

func addGlobalLimits(g *Guard) error {
	if len(g.Spec.RateLimits) > 0 {
		return errors.New("it is not supported: remove it")
	}
	return nil
}
