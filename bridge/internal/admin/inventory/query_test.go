package inventory

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/testing/workloads"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func job(name, created, status, owner string) string {
	if owner != "" {
		owner = fmt.Sprintf(`,"ownerReferences":[{"apiVersion":"batch/v1","kind":"CronJob","name":%q,"controller":true}]`, owner)
	}
	return fmt.Sprintf(`{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":%q,"namespace":"shop","creationTimestamp":"2026-01-%sT00:00:00Z"%s},"status":%s}`,
		name, created, owner, status)
}

// crashingPod returns a pod of the application "web". metadata holds additional fields, each after a comma.
func crashingPod(phase, metadata string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"web-0","namespace":"shop"%s},
"spec":{"containers":[{"name":"app","image":"tool:7"}]},"status":{"phase":%q,
"containerStatuses":[{"name":"app","state":{"waiting":{"reason":"CrashLoopBackOff"}}}]}}`, metadata, phase)
}

const customOwner = `,"ownerReferences":[{"apiVersion":"example.com/v1","kind":"DB","name":"web","controller":true}]`

func TestApplications_OmitThoseWithOnlyStaticOrBarePods(t *testing.T) {
	for _, owner := range []string{"",
		`,"ownerReferences":[{"apiVersion":"v1","kind":"Node","name":"control-plane","controller":true}]`} {
		s, account := Assessor{Now: time.Now()}, newTestAccount(t, "prod", crashingPod("Running", owner))
		if applications := s.Applications([]Account{account}); len(applications) > 0 {
			t.Errorf("owner %q: got the applications %v", owner, applications)
		}
		pod, _ := s.Assess(account).Find(cats.Key{Type: kindPod, Scope: "shop", Name: "web-0"})
		if pod.Health != Degraded || pod.Application != "" {
			t.Errorf("owner %q: the pod is %s in the application %q", owner, pod.Health, pod.Application)
		}
	}
}

func TestVersions_UsePodImagesOnlyWithoutController(t *testing.T) {
	for want, manifests := range map[string][]string{"7 in 1 cluster": nil, "1 in 1 cluster": web("1", 1, 0)} {
		account := newTestAccount(t, "prod", append(manifests, crashingPod("Running", customOwner))...)
		if versions, _ := (Assessor{Now: time.Now()}).Versions([]Account{account}, "web"); Summarize(versions) != want {
			t.Errorf("got %q, want %q", Summarize(versions), want)
		}
	}
}

func TestApplications_AssessHealth(t *testing.T) {
	const (
		cronJob   = `{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"web","namespace":"shop"}}`
		failed    = `{"conditions":[{"type":"Failed","status":"True","reason":"BackoffLimitExceeded"}]}`
		succeeded = `{"succeeded":1,"conditions":[{"type":"Complete","status":"True"}]}`
	)
	deployment := func(crashing, pending int, age time.Duration) []string {
		return workloads.Deployment{Name: "web", Images: []string{"web:1"}, Pods: 2, Crashing: crashing,
			Pending: pending, Age: age}.Manifests()
	}
	annotated := deployment(1, 0, 2*time.Minute)
	annotated[0] = strings.Replace(annotated[0], `"generation"`,
		`"annotations":{"`+readiness.FailAfterAnnotation+`":"1m"},"generation"`, 1)
	for name, c := range map[string]struct {
		manifests []string
		failAfter time.Duration
		staleness Staleness
		want      Health
		reason    string
	}{
		"ready":        {manifests: deployment(0, 0, time.Hour), want: Healthy},
		"starting":     {manifests: deployment(0, 1, 0), want: Progressing, reason: `1 of 2 pods are ready; pod "web-`},
		"never starts": {manifests: deployment(0, 1, time.Hour), want: Degraded, reason: "for more than 10 minutes"},
		"crash loop":   {manifests: deployment(1, 1, 0), want: Degraded, reason: "(CrashLoopBackOff)"},
		"within fail-after": {manifests: deployment(1, 0, time.Minute), failAfter: time.Hour, want: Degraded,
			reason: "(CrashLoopBackOff)"},
		"after fail-after": {manifests: deployment(1, 0, time.Hour), failAfter: time.Minute, want: Failed,
			reason: "not resolved within 1m (bridge setting health.failAfter)"},
		"after the annotation's limit": {manifests: annotated, failAfter: time.Hour, want: Failed,
			reason: "not resolved within 1m (annotation fairlead.io/fail-after)"},
		"disconnected": {manifests: deployment(0, 0, 0), staleness: Staleness{Reason: "the account is disconnected"},
			want: Stale, reason: "the account is disconnected; last known state: healthy"},
		"namespace cannot be listed": {manifests: deployment(0, 0, 0), want: Stale, reason: "cannot list",
			staleness: Staleness{ListFailures: []*linkv1.ListFailure{{Namespace: "shop"}}}},
		"other kind cannot be listed": {manifests: deployment(0, 0, 0), want: Healthy,
			staleness: Staleness{ListFailures: []*linkv1.ListFailure{{Type: "secret"}}}},
		"CronJob recovered": {want: Healthy,
			manifests: []string{cronJob, job("web-1", "01", failed, "web"), job("web-2", "02", succeeded, "web")}},
		"CronJob runs after a failure": {want: Failed, reason: `job "web-1": Job failed: BackoffLimitExceeded`,
			manifests: []string{cronJob, job("web-1", "01", failed, "web"), job("web-2", "02", "{}", "web")}},
		"bare pod crashes": {want: Degraded, reason: "(CrashLoopBackOff)",
			manifests: append(deployment(0, 0, 0), crashingPod("Running", ""))},
		"pod of a custom resource crashes": {want: Degraded, reason: "(CrashLoopBackOff)",
			manifests: []string{crashingPod("Running", customOwner)}},
		"bare pod has ended": {want: Healthy, manifests: append(deployment(0, 0, 0), crashingPod("Failed", ""))},
		"bare pod is being deleted": {want: Healthy, manifests: append(deployment(0, 0, 0),
			crashingPod("Running", `,"deletionTimestamp":"2026-01-01T00:00:00Z"`))},
		"Job was repeated": {want: Healthy,
			manifests: []string{job("web-v000", "01", failed, ""), job("web-v001", "02", succeeded, "")}},
	} {
		t.Run(name, func(t *testing.T) {
			s := Assessor{Now: time.Now(), Staleness: func(string) Staleness { return c.staleness },
				Policy: func(string) readiness.Policy { return readiness.Policy{FailAfter: c.failAfter} }}
			a := s.Applications([]Account{newTestAccount(t, "prod", c.manifests...)})["web"]
			var want Counts
			want[c.want] = 1
			if reason := a.WorstWorkload().Reason; a.Health != c.want || a.Accounts != want ||
				!strings.Contains(reason, c.reason) || (reason == "") != (c.reason == "") {
				t.Errorf("got %s in %v: %q; want %s: %q", a.Health, a.Accounts, reason, c.want, c.reason)
			}
		})
	}
}

func TestDecode_InvalidRowIsNotHealthy(t *testing.T) {
	key := cats.Key{Type: kindDeployment, Scope: "shop", Name: "web"}
	for _, body := range []string{"", "{}", "[", `{"attributes":{"manifest":{"spec":{"replicas":"two"}}}}`} {
		r, _ := Decode(key, store.RowBody{Body: []byte(body), UpdatedAt: time.Now().UnixMilli()})
		item, _ := Assessor{Now: time.Now()}.Assess(NewAccount("prod", []Resource{r})).Find(key)
		if item.Health != Progressing || item.Reason == "" {
			t.Errorf("%q: got %s: %q", body, item.Health, item.Reason)
		}
	}
}

func TestVersions_PutOutliersFirst(t *testing.T) {
	type clusters struct {
		count            int
		images, previous string
		crashing         int
	}
	digestA, digestB := "@sha256:"+strings.Repeat("a", 64), "@sha256:"+strings.Repeat("b", 64)
	for _, c := range []struct {
		fleet           []clusters
		summary, groups string
	}{
		{[]clusters{{count: 3, images: "eu.example.com/web:2.4.1"}, {count: 2, images: "us.example.com:5000/web:2.4.1"},
			{count: 2, images: "web:1.9.0"}, {count: 1, images: "web:2.4.1", crashing: 1}},
			"2.4.1 in 6 clusters, 1.9.0 in 2", "2.4.1 degraded 1|1.9.0 healthy 2|2.4.1 healthy 5"},
		{[]clusters{{count: 2, images: "web:2 envoy:1.30"}, {count: 1, images: "web:2 envoy:1.29"}},
			"envoy 1.30 in 2 clusters, envoy 1.29 in 1", "envoy 1.29 healthy 1|envoy 1.30 healthy 2"},
		{[]clusters{{count: 2, images: "web"}, {count: 1, images: "web envoy:1"}},
			"web latest in 2 clusters, envoy 1 in 1", "envoy 1 healthy 1|web latest healthy 2"},
		{[]clusters{{count: 2, images: "web:2" + digestA}, {count: 1, images: "web" + digestB}},
			"2@sha256:aaaaaaaaaaaa in 2 clusters, sha256:bbbbbbbbbbbb in 1",
			"sha256:bbbbbbbbbbbb healthy 1|2@sha256:aaaaaaaaaaaa healthy 2"},
		{[]clusters{{count: 2, images: "web:1"}, {count: 1, images: "web:2", previous: "web:1"}},
			"1 in 2 clusters, 1 → 2 in 1", "1 → 2 progressing 1|1 healthy 2"},
	} {
		var accounts []Account
		for _, f := range c.fleet {
			d := workloads.Deployment{Name: "web", Images: strings.Fields(f.images), Pods: 2, Crashing: f.crashing,
				PreviousImages: []string{"web:0"}}
			if f.previous != "" {
				d.PreviousImages, d.PreviousPods = strings.Fields(f.previous), 1
			}
			for range f.count {
				accounts = append(accounts, newTestAccount(t, fmt.Sprint("prod-", len(accounts)), d.Manifests()...))
			}
		}
		versions, groups := Assessor{Now: time.Now()}.Versions(accounts, "web")
		var got []string
		for _, g := range groups {
			got = append(got, fmt.Sprint(g.Version.Label, " ", g.Health, " ", g.Workloads(0).Total))
		}
		if summary := Summarize(versions); summary != c.summary || strings.Join(got, "|") != c.groups {
			t.Errorf("got %q and %q, want %q and %q", summary, got, c.summary, c.groups)
		}
	}
}

func TestSearch_FindsEachType(t *testing.T) {
	web := workloads.Deployment{Name: "web", Images: []string{"web:2.0-RC1"},
		PreviousImages: []string{"web:old"}, Pods: 2}
	crashing := web
	crashing.Crashing = 1
	accounts := []Account{
		newTestAccount(t, "a", append(web.Manifests(), `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"empty"}}`)...),
		newTestAccount(t, "b", crashing.Manifests()...),
	}
	for query, want := range map[string]string{
		"WEB":                "2 deployment in b, 4 pod in b, web:2.0-RC1 2 2 4",
		"2.0-rc1":            "2 deployment in b, 4 pod in b, web:2.0-RC1 2 2 4",
		web.ReplicaSetName(): "2 replicaSet in b, 4 pod in b",
		web.PodName(0):       "2 pod in a",
		"sho":                "2 deployment in b, 4 pod in b, shop 2 2 4",
		"empty":              "empty 1 0 0",
		"web:old":            "", // The previous ReplicaSet has no pods.
		"app=":               "", // Container names are not searched.
		"%":                  "",
	} {
		r := Assessor{Now: time.Now()}.Search(accounts, query, 1)
		var got []string
		for _, m := range []Matches{r.Workloads, r.Pods} {
			for _, item := range m.Items {
				got = append(got, fmt.Sprintf("%d %s in %s", m.Total, item.Kind, item.Account))
			}
		}
		for _, u := range slices.Concat(r.Namespaces.Items, r.Images.Items) {
			got = append(got, fmt.Sprint(u.Name, " ", u.Accounts, u.Workloads, u.Pods))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}
