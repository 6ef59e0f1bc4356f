// Package clusterid compares the identifiers of clusters, which link.v1.Account.cluster defines.
package clusterid

import (
	"slices"
	"strings"
)

// IsSame reports whether two lists of identifiers may refer to the same cluster. If both lists have a UID, only the
// UIDs are compared, because addresses and CAs change and many clusters can share a CA. Otherwise one common CA or
// address is enough, because CAs are rotated one at a time.
func IsSame(a, b []string) bool {
	if len(a) == 0 || len(b) == 0 {
		return true // An agent that does not report its cluster matches any cluster.
	}
	if UID(a) != "" && UID(b) != "" {
		return UID(a) == UID(b)
	}
	return slices.ContainsFunc(a, func(id string) bool { return slices.Contains(b, id) })
}

// UID returns the identifier that holds the cluster's UID, or "" if there is none.
func UID(cluster []string) string {
	for _, id := range cluster {
		if strings.HasPrefix(id, "uid:") {
			return id
		}
	}
	return ""
}

// Format returns a short description of a cluster for messages.
func Format(cluster []string) string {
	if len(cluster) == 0 {
		return "unknown"
	}
	first := cluster[0]
	if authority, ok := strings.CutPrefix(first, "ca:"); ok && len(authority) > 12 {
		first = "ca:" + authority[:12] + "…"
	}
	if uid := UID(cluster); uid != "" && uid != first {
		return first + " " + uid
	}
	return first
}
