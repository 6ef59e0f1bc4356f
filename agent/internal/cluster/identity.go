package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
)

// identityNamespace is the namespace whose UID identifies a cluster. Addresses change, CAs are rotated, and clusters
// often share a CA, but kube-system is created with the cluster and cannot be deleted.
const identityNamespace = "kube-system"

// clusterCheckTimeout limits the duration of checkIdentity and checkCredentials.
const clusterCheckTimeout = 10 * time.Second

// clusterID distinguishes a cluster from other clusters and from its own earlier states.
type clusterID struct {
	uid string
	// revision is the cluster-wide resource version, or 0 if it is unknown.
	revision uint64
}

// checkIdentity reads the cluster's UID and revision to detect a cluster that was rebuilt at the same address or
// restored from an etcd backup. It must run periodically, because the watches do not fail in these cases: a watch that
// resumes from a future revision only stays silent. The check is skipped if the account cannot read identityNamespace.
// The watch checks (runWatchChecks) repair the cache of such an account.
func (r *watchManager) checkIdentity(ctx context.Context) {
	c := r.cluster
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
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
	case current.revision < r.lastRevision && current.revision > 0:
		reason = "the cluster was restored to an earlier state"
	}
	r.lastRevision = current.revision
	c.recordFirstUID(current.uid)
	if reason != "" && c.onClusterReplaced != nil && !c.wasReplaced.Swap(true) {
		c.log.Warn("restarting all watches for the account", "reason", reason)
		c.onClusterReplaced()
	}
}

// recordFirstUID records the cluster's UID, unless a UID is already known.
func (c *Cluster) recordFirstUID(uid string) {
	isFirst := c.uid.CompareAndSwap(nil, &uid)
	if isFirst && c.onClusterIdentified != nil {
		c.onClusterIdentified()
	}
}

// Identify reads the cluster's UID now, so that Identity includes the UID if the account may read it.
func (c *Cluster) Identify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	client, err := discovery.NewDiscoveryClientForConfig(c.connection.inventoryConfig(ctx))
	if err != nil {
		return err
	}

	current, err := readClusterID(ctx, client.RESTClient())
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil || current.uid == "" {
		return err
	}

	c.recordFirstUID(current.uid)
	if *c.uid.Load() != current.uid {
		return errors.New("a different cluster is now at the API server address")
	}
	return nil
}

// readClusterID reads identityNamespace with a list request, because a list's resource version is cluster-wide. If list
// is forbidden, it falls back to a get and returns only the UID.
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
	// Ignore the error. A non-numeric resource version yields 0, which means unknown.
	revision, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64)
	return clusterID{uid: list.Items[0].Metadata.UID, revision: revision}, nil
}

// Identity returns the values that identify the account's cluster: its CA key hashes or its address, and its UID if
// that is known. The agent sends them to the bridge in linkv1.Account.cluster.
func (c *Cluster) Identity() []string {
	identity := c.connection.transports.current.Load().clusterIdentity
	if uid := c.uid.Load(); uid != nil {
		identity = append(identity[:len(identity):len(identity)], "uid:"+*uid)
	}
	return identity
}

// InheritIdentity copies the cluster UID from previous, the account's earlier Cluster. It copies nothing and returns
// false if previous has a different API server, or if its cluster was rebuilt or restored.
func (c *Cluster) InheritIdentity(previous *Cluster) bool {
	if c.Server() != previous.Server() || previous.wasReplaced.Load() {
		return false
	}
	c.uid.Store(previous.uid.Load())
	return true
}
