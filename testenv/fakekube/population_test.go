package fakekube

import (
	"context"
	"testing"

	"github.com/fairlead/fairlead/proto/cats"
)

func TestPopulate_CreatesValidObjectsOfRequestedSize(t *testing.T) {
	c := newCluster(nil, "c")
	p := Population{Applications: 3, Pods: 4, Bytes: 4096}
	applications := c.Populate(p)
	count := 0
	for _, plural := range []string{"deployments", "replicasets", "services", "pods"} {
		count += c.Count(plural)
		k := c.findKind("", plural)
		for key, o := range k.objects {
			content, err := decode(renderObject(&k.resource, o, responseFormat{}))
			if err != nil {
				t.Fatalf("%s: %v\n%s", key, err, o.appendTo(nil))
			}
			delete(metadataOf(content), "managedFields")
			if found, err := cats.KeyOf(content); err != nil || found.Path() != key {
				t.Error(found, err)
			}
			if size := len(encode(content)); plural != "services" && (size < 3900 || size > 4300) {
				t.Errorf("%s %s has %d bytes", plural, key, size)
			}
		}
	}
	if count != p.Objects() {
		t.Errorf("%d objects, want %d", count, p.Objects())
	}
	a := applications[1]
	before := c.Version()
	a.RemovePod(0)
	a.AddPod()
	if c.Count("pods") != 12 || c.Version() != before+2 || len(a.Pods) != 4 {
		t.Error(c.Count("pods"), c.Version()-before, a.Pods)
	}
	versions := c.Versions("pods")
	if versions[a.Namespace+"/"+a.Pods[3]] != c.Version() || len(versions) != 12 {
		t.Errorf("%d pods, the last at %d, want %d", len(versions), versions[a.Namespace+"/"+a.Pods[3]], c.Version())
	}
}

func TestChurn_KeepsObjectCount(t *testing.T) {
	c := newCluster(nil, "c")
	applications := c.Populate(Population{Applications: 2, Pods: 5, Bytes: 500})
	before := c.Version()
	ctx, cancel := context.WithCancel(t.Context())
	changes := make(chan int)
	go func() { changes <- Churn(ctx, applications, 10_000, 1) }()
	for c.Version() < before+200 {
		c.mu.Lock()
		changed := c.findKind("", "pods").changed
		c.mu.Unlock()
		<-changed
	}
	cancel()
	if n := <-changes; c.Version() != before+int64(n) || c.Count("pods") != 10 {
		t.Errorf("%d changes reported, %d made; %d pods", n, c.Version()-before, c.Count("pods"))
	}
}

func TestHistory_IsBounded(t *testing.T) {
	c := newCluster(nil, "c")
	applications := c.Populate(Population{Applications: 1, Pods: 2, Bytes: 10})
	before := c.Version()
	for range maxHistoryLength + 1 {
		c.Touch("pods", applications[0].Namespace, applications[0].Pods[0])
	}
	k := c.findKind("", "pods")
	if _, known := k.changesSince(before); known || len(k.history) > maxHistoryLength {
		t.Errorf("known: %v, %d changes are kept", known, len(k.history))
	}
	if list, known := k.changesSince(c.Version() - 10); !known || len(list) != 10 {
		t.Error(known, len(list))
	}
}
