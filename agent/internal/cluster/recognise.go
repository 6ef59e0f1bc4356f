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
const identityNamespace = "kube-system"

// recogniseTime bounds a look at who the cluster is.
const checkTimeout = 10 * time.Second

// seen is what tells a cluster from another one, and from itself at an earlier time.
type clusterID struct {
	uid string
	// revision is that of its whole state; 0: not known.
	revision uint64
}

// recognise learns who the cluster is. It is asked again and again: a cluster that was built anew behind the same
// address, or whose etcd was set back, says nothing to watches that go on from a state that it has not reached yet. An
// account that may not read the namespace does without.
func (r *watchManager) checkIdentity(ctx context.Context) {
	c := r.cluster
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.inventoryConfig(ctx))
	if err != nil {
		return
	}
	current, err := readClusterID(ctx, client.RESTClient())
	if err != nil || current.uid == "" {
		c.log.Debug("cannot read the cluster ID; identifying the cluster by its API server only", "error", err)
		return
	}
	previousUID := c.uid.Load()
	reason := ""
	switch {
	case previousUID != nil && *previousUID != current.uid:
		reason = "a different cluster is now at the API server address"
	case current.revision < r.revision && current.revision > 0:
		reason = "the cluster was restored to an earlier state"
	}
	r.revision = current.revision
	if previousUID == nil {
		c.uid.Store(&current.uid)
		if c.onIdentified != nil {
			c.onIdentified()
		}
	}
	if reason != "" && c.onReplaced != nil && !c.wasReplaced.Swap(true) {
		c.log.Warn("restarting all watches for the account", "reason", reason)
		c.onReplaced()
	}
}

// lookAt asks for the namespace by a list, whose revision is that of the whole cluster; who may not list gets it alone.
func readClusterID(ctx context.Context, client rest.Interface) (clusterID, error) {
	type namespace struct{ Metadata struct{ UID string } }
	content, err := client.Get().AbsPath("/api/v1/namespaces").Param("fieldSelector",
		"metadata.name="+identityNamespace).Do(ctx).Raw()
	if apierrors.IsForbidden(err) {
		var ns namespace
		if content, err = client.Get().AbsPath("/api/v1/namespaces/" + identityNamespace).Do(ctx).Raw(); err == nil {
			err = json.Unmarshal(content, &ns)
		}
		return clusterID{uid: ns.Metadata.UID}, err
	}
	var list struct {
		Metadata struct{ ResourceVersion string }
		Items    []namespace
	}
	if err == nil {
		err = json.Unmarshal(content, &list)
	}
	if err != nil || len(list.Items) != 1 {
		return clusterID{}, err
	}
	revision, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64) // one that is no number cannot be compared
	return clusterID{uid: list.Items[0].Metadata.UID, revision: revision}, nil
}

// Identity tells the account's cluster apart from others (linkv1.Account.cluster).
func (c *Cluster) Identity() []string {
	identity := c.connection.routes.current.Load().identity
	if uid := c.uid.Load(); uid != nil {
		identity = append(identity[:len(identity):len(identity)], "uid:"+*uid)
	}
	return identity
}

// Continues takes over what is known of the cluster of a former one; false: that has another API server, or was another
// cluster.
func (c *Cluster) InheritIdentity(previous *Cluster) bool {
	if c.Server() != previous.Server() || previous.wasReplaced.Load() {
		return false
	}
	c.uid.Store(previous.uid.Load())
	return true
}
