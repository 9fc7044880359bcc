package feature

import (
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
)

// condition is a predicate on a request that Envoy's RBAC filter can evaluate.
type condition = *rbacv3.Principal

func always() condition { return &rbacv3.Principal{Identifier: &rbacv3.Principal_Any{Any: true}} }

func not(c condition) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_NotId{NotId: c}}
}

// allOf returns the conjunction of the conditions. It is always true if there are no conditions.
func allOf(each ...condition) condition {
	switch len(each) {
	case 0:
		return always()
	case 1:
		return each[0]
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: each}}}
}

// anyOf returns the disjunction of the conditions. It is always false if there are no conditions.
func anyOf(each ...condition) condition {
	switch len(each) {
	case 0:
		return not(always())
	case 1:
		return each[0]
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_OrIds{OrIds: &rbacv3.Principal_Set{Ids: each}}}
}

// metadataMatcher matches the value at a path of keys in a dynamic metadata namespace.
func metadataMatcher(namespace string, keys []string, value *matcherv3.ValueMatcher) *matcherv3.MetadataMatcher {
	m := &matcherv3.MetadataMatcher{Filter: namespace, Value: value}
	for _, key := range keys {
		m.Path = append(m.Path, &matcherv3.MetadataMatcher_PathSegment{
			Segment: &matcherv3.MetadataMatcher_PathSegment_Key{Key: key}})
	}
	return m
}

func hasMetadata(m *matcherv3.MetadataMatcher) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_SourcedMetadata{
		SourcedMetadata: &rbacv3.SourcedMetadata{MetadataMatcher: m}}}
}
