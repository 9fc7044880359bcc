package dev

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/validation"
	inferencev1 "sigs.k8s.io/gateway-api-inference-extension/api/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/translate/kinds"
)

// pod is a simulated pod.
type pod struct {
	name, namespace, version string
	labels                   map[string]string
	ports                    []corev1.ContainerPort
}

// planPods returns the pods of the Deployments. A pod's name is that of the Deployment with a number, so that names
// stay the same when the Deployment is scaled.
func planPods(objects []member.Object) []pod {
	var out []pod
	for _, o := range objects {
		d, ok := o.(*appsv1.Deployment)
		if !ok || d.Spec.Replicas == nil {
			continue
		}
		t := d.Spec.Template
		for i := range *d.Spec.Replicas {
			p := pod{name: fmt.Sprintf("%s-%d", d.Name, i+1), namespace: d.Namespace, version: t.Labels["version"],
				labels: t.Labels}
			for _, c := range t.Spec.Containers {
				p.ports = append(p.ports, c.Ports...)
			}
			out = append(out, p)
		}
	}
	return out
}

// portOf returns the container port behind a Service's port. A port given by number need not be declared in the
// container.
func (p pod) portOf(sp corev1.ServicePort) (int32, bool) {
	if sp.TargetPort.Type == intstr.Int {
		if n := sp.TargetPort.IntVal; n != 0 {
			return n, true
		}
		return sp.Port, true
	}
	for _, c := range p.ports {
		if c.Name == sp.TargetPort.StrVal {
			return c.ContainerPort, true
		}
	}
	return 0, false
}

// backing is one pod behind one Service, with the ports that connect them.
type backing struct {
	service *corev1.Service
	pod     pod
	ports   []backedPort
}

type backedPort struct {
	name        string
	appProtocol *string
	container   int32
}

// headlessOf returns the Service that the leader would create for an XBackend with a selector. Its label contains the
// XBackend's name, since objects in a directory have no UID.
func headlessOf(x *gatewayxv1alpha1.XBackend) *corev1.Service {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: x.Namespace, Name: "xbackend." + x.Name,
		Labels: map[string]string{v1alpha1.LabelXBackend: x.Name}}}
	if x.Spec.EndpointSelector == nil || len(x.Name) > validation.LabelValueMaxLength {
		return s
	}
	s.Spec.Selector = map[string]string{}
	for name, is := range x.Spec.EndpointSelector.MatchLabels {
		s.Spec.Selector[string(name)] = string(is)
	}
	s.Spec.Ports = []corev1.ServicePort{{Port: int32(x.Spec.Port.Number)}}
	return s
}

// headlessOfPool is like headlessOf, for an InferencePool.
func headlessOfPool(pool *inferencev1.InferencePool) *corev1.Service {
	s := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: pool.Namespace, Name: "inferencepool." + pool.Name,
		Labels: map[string]string{v1alpha1.LabelInferencePool: pool.Name}}}
	if len(pool.Name) > validation.LabelValueMaxLength {
		return s
	}
	s.Spec.Selector = map[string]string{}
	for name, is := range pool.Spec.Selector.MatchLabels {
		s.Spec.Selector[string(name)] = string(is)
	}
	for _, p := range pool.Spec.TargetPorts {
		s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: fmt.Sprint("port-", p.Number), Port: int32(p.Number)})
	}
	return s
}

// planBackings matches Services with the pods that they select, as the endpoint controller of a cluster does.
func planBackings(objects []member.Object, pods []pod) []backing {
	var out []backing
	for _, o := range objects {
		switch x := o.(type) {
		case *gatewayxv1alpha1.XBackend:
			o = headlessOf(x)
		case *inferencev1.InferencePool:
			o = headlessOfPool(x)
		}
		s, ok := o.(*corev1.Service)
		if !ok || len(s.Spec.Selector) == 0 {
			continue
		}
		selects := labels.SelectorFromSet(s.Spec.Selector)
		for _, p := range pods {
			if p.namespace != s.Namespace || !selects.Matches(labels.Set(p.labels)) {
				continue
			}
			b := backing{service: s, pod: p}
			for _, sp := range s.Spec.Ports {
				if n, ok := p.portOf(sp); ok && (sp.Protocol == "" || sp.Protocol == corev1.ProtocolTCP) {
					b.ports = append(b.ports, backedPort{name: sp.Name, appProtocol: sp.AppProtocol, container: n})
				}
			}
			if len(b.ports) > 0 {
				out = append(out, b)
			}
		}
	}
	return out
}

// longestSlice is the maximum length of an EndpointSlice's name. The name of its file also contains the namespace and
// an extension.
const longestSlice = 255 - 63 - len("..yaml")

// slice returns the EndpointSlice of one pod behind one Service. All pods share one loopback address and have different
// ports, so each needs its own slice.
func (b backing) slice(at func(pod, int32) int) *discoveryv1.EndpointSlice {
	ready := true
	of := map[string]string{discoveryv1.LabelServiceName: b.service.Name,
		discoveryv1.LabelManagedBy: "dev.fleetgate.io"}
	for _, label := range []string{v1alpha1.LabelXBackend, v1alpha1.LabelInferencePool} {
		if x := b.service.Labels[label]; x != "" {
			of = map[string]string{label: x, discoveryv1.LabelManagedBy: "dev.fleetgate.io"}
		}
	}
	s := &discoveryv1.EndpointSlice{
		TypeMeta: metav1.TypeMeta{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice"},
		ObjectMeta: metav1.ObjectMeta{
			Name: shortened(b.service.Name+"-"+b.pod.name, longestSlice), Namespace: b.service.Namespace, Labels: of,
		},
		AddressType: discoveryv1.AddressTypeIPv4,
		Endpoints: []discoveryv1.Endpoint{{
			Addresses: []string{"127.0.0.1"}, Conditions: discoveryv1.EndpointConditions{Ready: &ready,
				Serving: &ready},
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: b.pod.namespace, Name: b.pod.name},
		}},
	}
	for _, p := range b.ports {
		name, port, tcp := p.name, int32(at(b.pod, p.container)), corev1.ProtocolTCP
		s.Ports = append(s.Ports, discoveryv1.EndpointPort{Name: &name, Port: &port, Protocol: &tcp,
			AppProtocol: p.appProtocol})
	}
	return s
}

// pods simulates the pods of a directory. It writes their EndpointSlices to another directory, which replicas read as
// part of the same cluster.
type pods struct {
	dir, endpoints string
	cluster        string // "" = the only one
	state          *savedState
	save           func() error
	say            func(string, ...any)

	stepped bool // step has applied the directory at least once
	files   map[string]manifest
	running map[string]*http.Server // pod key/container port
	written map[string]string       // file -> content
	names   []string
}

// manifest is a file of the directory with its last valid objects.
type manifest struct {
	stamp   string
	objects []member.Object
}

// run reconciles pods and slices with the directory until ctx ends.
func (p *pods) run(ctx context.Context) {
	interval := 10 * time.Second // in case the file system reports nothing
	w, err := fsnotify.NewWatcher()
	if err == nil {
		defer func() { _ = w.Close() }()
		err = w.Add(p.dir)
	}
	if err != nil {
		p.say("%s cannot be watched, and is read five times a second: %v", p.dir, err)
		interval, w = 200*time.Millisecond, &fsnotify.Watcher{}
	}
	rescan := time.NewTicker(interval)
	defer rescan.Stop()
	for ctx.Err() == nil {
		p.step()
		select {
		case <-ctx.Done():
		case <-rescan.C:
		case <-w.Events:
			p.settle(w)
		case err := <-w.Errors:
			p.say("watching %s: %v", p.dir, err)
			p.settle(w)
		}
	}
}

// settle waits for 50 ms and discards further events, so that several changes are applied together.
func (p *pods) settle(w *fsnotify.Watcher) {
	for over := time.After(50 * time.Millisecond); ; {
		select {
		case <-w.Events:
		case err := <-w.Errors:
			p.say("watching %s: %v", p.dir, err)
		case <-over:
			return
		}
	}
}

// step applies changes in the directory.
func (p *pods) step() {
	if changed := p.read(); !changed && p.stepped {
		return
	}
	p.state.mu.Lock()
	defer p.state.mu.Unlock()
	p.stepped = true // the first step applies even an empty directory, because an earlier run may have left endpoints
	if err := p.apply(); err != nil {
		p.say("demo backends: %v", err)
	}
}

// read reports whether anything in the directory changed. A file that cannot be read or decoded keeps its last valid
// objects.
func (p *pods) read() bool {
	changed := false
	seen := map[string]bool{}
	err := fs.WalkDir(os.DirFS(p.dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil && name == ".":
			return err
		case e.IsDir() && name != "." && strings.HasPrefix(e.Name(), "."):
			return fs.SkipDir
		case e.IsDir() || !directory.IsManifest(name):
			return nil
		}
		seen[name] = true
		if info, err := os.Stat(filepath.Join(p.dir, name)); err == nil {
			stamp := fmt.Sprint(info.Size(), info.ModTime().UnixNano())
			changed = p.files[name].stamp != stamp && p.decode(name, stamp) || changed
		}
		return nil
	})
	if err != nil {
		return false
	}
	for name := range p.files {
		if !seen[name] {
			delete(p.files, name)
			changed = true
		}
	}
	return changed
}

func (p *pods) decode(name, stamp string) bool {
	b, err := os.ReadFile(filepath.Join(p.dir, name))
	if err != nil {
		return false
	}
	wanted := append(kinds.Names(kinds.OwnEndpoints), "Deployment")
	objects, problems := directory.Decode(map[string][]byte{name: b}, wanted...)
	if len(problems) > 0 {
		objects = p.files[name].objects
	}
	p.files[name] = manifest{stamp: stamp, objects: objects}
	return true
}

func (p *pods) objects() []member.Object {
	var out []member.Object
	for _, name := range slices.Sorted(maps.Keys(p.files)) {
		out = append(out, p.files[name].objects...)
	}
	return out
}

// apply starts missing pods, writes the EndpointSlices, and only then stops pods that are in no slice.
func (p *pods) apply() error {
	objects := p.objects()
	planned := planPods(objects)
	backings := planBackings(objects, planned)
	needed, err := p.start(backings)
	if err != nil {
		return err
	}
	p.names = nil
	for _, pod := range planned {
		p.names = append(p.names, pod.namespace+"/"+pod.name)
	}
	want := map[string]*discoveryv1.EndpointSlice{}
	for _, b := range backings {
		s := b.slice(func(pod pod, port int32) int { return p.state.Backends[p.portKey(pod, port)] })
		want[s.Namespace+"."+s.Name+".yaml"] = s
	}
	if err := p.write(want); err != nil {
		return err
	}
	for key, server := range p.running {
		if !needed[key] {
			delete(p.running, key)
			go func() {
				time.Sleep(2 * time.Second) // until proxies have removed its endpoint
				drainEcho(server, 5*time.Second)
			}()
		}
	}
	return nil
}

func (p *pods) portKey(of pod, port int32) string {
	key := fmt.Sprintf("%s/%s/%d", of.namespace, of.name, port)
	if p.cluster != "" {
		key = p.cluster + "/" + key
	}
	return key
}

func (p *pods) start(backings []backing) (needed map[string]bool, err error) {
	needed = map[string]bool{}
	for _, b := range backings {
		for _, port := range b.ports {
			key := p.portKey(b.pod, port.container)
			needed[key] = true
			if p.running[key] != nil {
				continue
			}
			server, got, err := startEcho(echo{cluster: p.cluster, pod: b.pod.name, namespace: b.pod.namespace,
				version: b.pod.version}, p.state.Backends[key])
			if err != nil {
				return needed, fmt.Errorf("simulating pod %s: %w", b.pod.name, err)
			}
			p.running[key], p.state.Backends[key] = server, got
		}
	}
	return needed, p.save()
}

// write makes the endpoints directory contain exactly these slices. It does not touch unchanged files.
func (p *pods) write(want map[string]*discoveryv1.EndpointSlice) error {
	for _, name := range slices.Sorted(maps.Keys(want)) {
		b, err := yaml.Marshal(want[name])
		if err != nil {
			return fmt.Errorf("writing endpoints: %w", err)
		}
		if p.written[name] == string(b) {
			continue
		}
		if err := atomicfile.WriteUnsynced(filepath.Join(p.endpoints, name), b, 0o644); err != nil {
			return err
		}
		p.written[name] = string(b)
	}
	entries, err := os.ReadDir(p.endpoints)
	if err != nil {
		return fmt.Errorf("reading the endpoints directory: %w", err)
	}
	for _, e := range entries {
		if want[e.Name()] == nil && !strings.HasPrefix(e.Name(), ".") {
			delete(p.written, e.Name())
			if err := os.Remove(filepath.Join(p.endpoints, e.Name())); err != nil {
				return fmt.Errorf("removing old endpoints: %w", err)
			}
		}
	}
	sort.Strings(p.names)
	return nil
}

func (p *pods) close() {
	for _, s := range p.running {
		_ = s.Close()
	}
}

func newPods(dir, endpoints string, state *savedState, save func() error, say func(string, ...any)) *pods {
	return &pods{dir: dir, endpoints: endpoints, state: state, save: save, say: say,
		files: map[string]manifest{}, running: map[string]*http.Server{}, written: map[string]string{}}
}
