package inventory

import (
	"fmt"
	"strings"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ownedPod returns a pod that was created at the start of 2020.
func ownedPod(apiVersion, kind, owner, status string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"%[3]s-x","namespace":"shop",
"creationTimestamp":"2020-01-01T00:00:00Z","ownerReferences":[{"apiVersion":%[1]q,"kind":%[2]q,"name":%[3]q,
"controller":true}]},"status":%[4]s}`, apiVersion, kind, owner, status)
}

func TestAssess_LooksBeyondWorkloadStatus(t *testing.T) {
	const (
		cronJob   = `{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"web","namespace":"shop"}}`
		succeeded = `{"succeeded":1,"conditions":[{"type":"Complete","status":"True"}]}`
		failed    = `{"conditions":[{"type":"Failed","status":"True"}]}`
		active    = `{"active":1}`
		pending   = `{"phase":"Pending"}`
		running   = `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`
	)
	runs := func(first, second string, pods ...string) []string {
		return append(pods, cronJob, job("web-1", "01", first, "web"), job("web-2", "02", second, "web"))
	}
	jobPod := func(owner, status string) string { return ownedPod("batch/v1", "Job", owner, status) }
	onDelete := func(kind string, ready int) string {
		return fmt.Sprintf(`{"apiVersion":"apps/v1","kind":%q,"metadata":{"name":"web","namespace":"shop",
"generation":1},"spec":{"replicas":2,"updateStrategy":{"type":"OnDelete"}},"status":{"observedGeneration":1,
"replicas":2,"desiredNumberScheduled":2,"readyReplicas":%[2]d,"numberReady":%[2]d}}`, kind, ready)
	}
	for name, c := range map[string]struct {
		manifests []string
		// elapsed is the time since the rows last changed.
		elapsed      time.Duration
		unlistedKind string
		want         Health
		reason       string
	}{
		"current Job is stuck": {manifests: runs(succeeded, active, jobPod("web-2", pending)), want: Degraded,
			reason: `job "web-2": 0 of 1 pods have succeeded; pod "web-2-x": Pod is pending; no progress`},
		"earlier Job is stuck": {manifests: runs(active, succeeded, jobPod("web-1", pending)), want: Degraded,
			reason: `job "web-1"`},
		"one of two Jobs is stuck": {want: Degraded, reason: `job "web-1"`,
			manifests: runs(active, active, jobPod("web-1", pending), jobPod("web-2", running))},
		"Job runs for long": {manifests: runs(succeeded, active, jobPod("web-2", running)), elapsed: time.Hour,
			want: Healthy},
		"Job was just created": {manifests: runs(succeeded, "{}"), want: Healthy},
		"Job gets no pods": {manifests: runs(succeeded, "{}"), elapsed: time.Hour, want: Degraded,
			reason: "no pod is active; no progress"},
		"Jobs cannot be listed": {manifests: []string{cronJob}, unlistedKind: "job", want: Stale,
			reason: "cannot list Jobs"},
		"pods cannot be listed": {manifests: runs(succeeded, active), unlistedKind: "pod", want: Stale,
			reason: "cannot list pods"},
		"pods of a failed Job cannot be listed": {manifests: runs(succeeded, failed), unlistedKind: "pod",
			want: Failed, reason: "Job failed"},
		"OnDelete StatefulSet is ready": {manifests: []string{onDelete("StatefulSet", 2)}, want: Healthy},
		"OnDelete StatefulSet starts": {manifests: []string{onDelete("StatefulSet", 1)}, want: Progressing,
			reason: "1 of 2 pods are ready"},
		"OnDelete DaemonSet is ready": {manifests: []string{onDelete("DaemonSet", 2)}, want: Healthy},
		"OnDelete DaemonSet is stuck": {want: Degraded, reason: `0 of 2 pods are ready; pod "web-x"`,
			manifests: []string{onDelete("DaemonSet", 0), ownedPod("apps/v1", "DaemonSet", "web", pending)}},
	} {
		account := newTestAccount(t, "prod", c.manifests...)
		account.CheckedAt = time.Now().Add(c.elapsed)
		s := Assessor{Now: account.CheckedAt, Staleness: func(string) (s Staleness) {
			if c.unlistedKind != "" {
				s.ListFailures = []*linkv1.ListFailure{{Type: c.unlistedKind, Namespace: "shop"}}
			}
			return s
		}}
		got := s.Applications([]Account{account})["web"].WorstWorkload()
		if got.Health != c.want || !strings.Contains(got.Reason, c.reason) || (got.Reason == "") != (c.reason == "") {
			t.Errorf("%s: got %s: %q; want %s: %q", name, got.Health, got.Reason, c.want, c.reason)
		}
	}
}
