package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"github.com/fairlead/fairlead/internal/clusterid"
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
	used := c.connection.transports.current.Load()
	current, err := identifyCluster(ctx, c.connection.inventoryConfig(ctx))
	if err != nil {
		c.log.Debug("cannot read the cluster ID", "error", err)
		return
	}
	c.recordIdentity(used, current.uid)
	if current.uid == "" {
		return
	}
	if current.revision < r.lastRevision && current.revision > 0 {
		c.markReplaced("the cluster was restored to an earlier state")
	}
	r.lastRevision = current.revision
}

// Identify reads the cluster's UID now, so that Identity includes the UID if the account may read it.
func (c *Cluster) Identify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, clusterCheckTimeout)
	defer cancel()
	used := c.connection.transports.current.Load()
	current, err := identifyCluster(ctx, c.connection.inventoryConfig(ctx))
	if err != nil {
		return err
	}

	c.recordIdentity(used, current.uid)
	identity, isVerified := c.DeclaredIdentity()
	if !isVerified || !clusterid.IsSame(identity, withUID(used.clusterIdentity, current.uid)) {
		return errors.New("a different cluster is now at the API server address")
	}
	return nil
}

// verifiedIdentity is what an API server's response has shown about its cluster.
type verifiedIdentity struct {
	// fingerprints is the clusterIdentity of the transport that got the response.
	fingerprints []string
	// uid is empty if the account may not read it.
	uid string
}

// recordIdentity records the UID that was read through t. An empty UID means that reading it is not permitted.
func (c *Cluster) recordIdentity(t *credentialedTransport, uid string) {
	if t != c.connection.transports.current.Load() {
		return
	}
	previous := c.verified.Load()
	next := &verifiedIdentity{fingerprints: t.clusterIdentity, uid: uid}
	if previous != nil && previous.uid != "" {
		if !clusterid.IsSame(withUID(previous.fingerprints, previous.uid), withUID(next.fingerprints, uid)) {
			c.markReplaced("a different cluster is now at the API server address")
			return
		}
		next.uid = previous.uid
	}
	if reflect.DeepEqual(previous, next) {
		return
	}
	if c.verified.CompareAndSwap(previous, next) && c.onClusterIdentified != nil {
		c.onClusterIdentified()
	}
}

func (c *Cluster) markReplaced(reason string) {
	if c.onClusterReplaced != nil && !c.wasReplaced.Swap(true) {
		c.log.Warn("restarting all watches for the account", "reason", reason)
		c.onClusterReplaced()
	}
}

// identifyCluster returns the ID of a cluster, or the zero value if the API server does not disclose it to the account.
func identifyCluster(ctx context.Context, config *rest.Config) (clusterID, error) {
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return clusterID{}, err
	}
	id, err := readClusterID(context.WithValue(ctx, identityCheckKey{}, true), client.RESTClient())
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return clusterID{}, nil
	}
	return id, err
}

// readClusterID reads identityNamespace with a list request, because a list's resource version is cluster-wide. If list
// is forbidden, it falls back to a get and returns only the UID.
func readClusterID(ctx context.Context, client rest.Interface) (clusterID, error) {
	type namespace struct{ Metadata struct{ UID string } }
	content, err := client.Get().AbsPath("/api/v1/namespaces").Param("fieldSelector",
		"metadata.name="+identityNamespace).MaxRetries(0).Do(ctx).Raw()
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
	identity, _ := c.DeclaredIdentity()
	return identity
}

// DeclaredIdentity is like Identity, and also reports whether the API server has confirmed the result.
func (c *Cluster) DeclaredIdentity() (identity []string, isVerified bool) {
	fingerprints := c.connection.transports.current.Load().clusterIdentity
	verified := c.verified.Load()
	if verified == nil {
		return fingerprints, false
	}
	return withUID(fingerprints, verified.uid), slices.Equal(fingerprints, verified.fingerprints)
}

// withUID returns a cluster's identifiers with its UID, unless that is empty.
func withUID(fingerprints []string, uid string) []string {
	if uid == "" {
		return fingerprints
	}
	return append(slices.Clone(fingerprints), "uid:"+uid)
}

// InheritIdentity copies the cluster UID from previous, the account's earlier Cluster. It copies nothing and returns
// false if previous has a different API server, or if its cluster was rebuilt or restored.
func (c *Cluster) InheritIdentity(previous *Cluster) bool {
	if c.Server() != previous.Server() || previous.wasReplaced.Load() {
		return false
	}
	c.verified.Store(previous.verified.Load())
	return true
}
