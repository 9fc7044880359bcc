package manifest

import (
	"go.yaml.in/yaml/v3"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// Raw is an unvalidated object of any kind. See Options.Raw.
type Raw struct {
	Ref       member.Ref     // always has a namespace: only a CRD tells whether the kind is namespaced
	Fields    map[string]any // includes apiVersion and kind
	Line      int
	Encrypted bool // the object is encrypted with SOPS
}

// keepRaw records an object as it appears in the file, without validation.
func (p *parser) keepRaw(root *yaml.Node, t typeMeta) {
	ref := p.refOf(root, t.kind)
	if size := p.sizes.of(root); size > maxObject {
		p.refuse(&ref, root, objectTooLarge(root.Line, size))
		return
	}
	value, f := converter{kustomize: p.Kustomize}.convert(root, "", 0)
	if f != nil {
		p.refuse(&ref, root, *f)
		return
	}
	fields := value.(map[string]any)
	fields["apiVersion"], fields["kind"] = t.apiVersion, t.kind // the items of a typed list may lack them
	p.out.Raw = append(p.out.Raw, Raw{Ref: ref, Fields: fields, Line: root.Line, Encrypted: isEncrypted(root)})
}
