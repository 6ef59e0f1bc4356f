package cluster

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
)

// Addresses change and authorities are renewed, and clusters of one owner often share them. The namespace kube-system
// is made with the cluster, and cannot be deleted: its UID tells clusters apart as long as they live.
const firstNamespace = "kube-system"

// recogniseTime bounds a look at who the cluster is.
const recogniseTime = 10 * time.Second

// seen is what tells a cluster from another one, and from itself at an earlier time.
type seen struct {
	uid string
	// revision is that of its whole state; 0: not known.
	revision uint64
}

// recognise learns who the cluster is. It is asked again and again: a cluster that was built anew behind the same
// address, or whose etcd was set back, says nothing to watches that go on from a state that it has not reached yet. An
// account that may not read the namespace does without.
func (r *running) recognise(ctx context.Context) {
	c := r.cluster
	ctx, cancel := context.WithTimeout(ctx, recogniseTime)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.forInventory(ctx))
	if err != nil {
		return
	}
	now, err := lookAt(ctx, client.RESTClient())
	if err != nil || now.uid == "" {
		c.log.Debug("cannot read the cluster ID; identifying the cluster by its API server only", "error", err)
		return
	}
	known := c.uid.Load()
	why := ""
	switch {
	case known != nil && *known != now.uid:
		why = "a different cluster is now at the API server address"
	case now.revision < r.revision && now.revision > 0:
		why = "the cluster was restored to an earlier state"
	}
	r.revision = now.revision
	if known == nil {
		c.uid.Store(&now.uid)
		if c.recognised != nil {
			c.recognised()
		}
	}
	if why != "" && c.replaced != nil && !c.other.Swap(true) {
		c.log.Warn("restarting all watches for the account", "reason", why)
		c.replaced()
	}
}

// lookAt asks for the namespace by a list, whose revision is that of the whole cluster; who may not list gets it alone.
func lookAt(ctx context.Context, client rest.Interface) (seen, error) {
	type namespace struct{ Metadata struct{ UID string } }
	content, err := client.Get().AbsPath("/api/v1/namespaces").Param("fieldSelector",
		"metadata.name="+firstNamespace).Do(ctx).Raw()
	if apierrors.IsForbidden(err) {
		var one namespace
		if content, err = client.Get().AbsPath("/api/v1/namespaces/" + firstNamespace).Do(ctx).Raw(); err == nil {
			err = json.Unmarshal(content, &one)
		}
		return seen{uid: one.Metadata.UID}, err
	}
	var list struct {
		Metadata struct{ ResourceVersion string }
		Items    []namespace
	}
	if err == nil {
		err = json.Unmarshal(content, &list)
	}
	if err != nil || len(list.Items) != 1 {
		return seen{}, err
	}
	revision, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64) // one that is no number cannot be compared
	return seen{uid: list.Items[0].Metadata.UID, revision: revision}, nil
}

// Identity tells the account's cluster apart from others (linkv1.Account.cluster).
func (c *Cluster) Identity() []string {
	identity := c.connection.routes.present.Load().identity
	if uid := c.uid.Load(); uid != nil {
		identity = append(identity[:len(identity):len(identity)], "uid:"+*uid)
	}
	return identity
}

// Continues takes over what is known of the cluster of a former one; false: that has another API server, or was another
// cluster.
func (c *Cluster) Continues(former *Cluster) bool {
	if c.Server() != former.Server() || former.other.Load() {
		return false
	}
	c.uid.Store(former.uid.Load())
	return true
}
