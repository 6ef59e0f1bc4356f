package console_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// storefrontManifests returns a Deployment with its current and previous ReplicaSets, its pods and a Service.
func storefrontManifests(pods, ready int) []string {
	metadata := `"creationTimestamp":"2026-12-20T08:00:00Z","namespace":"shop"`
	owner := func(kind, name string) string {
		return fmt.Sprintf(`"ownerReferences":[{"apiVersion":"apps/v1","kind":%q,"name":%q,"controller":true,"uid":"1"}]`, kind, name)
	}
	list := []string{
		fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"storefront",%s},"spec":{"replicas":%d},"status":{"readyReplicas":%d}}`, metadata, pods, ready),
		fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"storefront-7d4f9c",%s,%s},"spec":{"replicas":%d},"status":{"readyReplicas":%d}}`, metadata, owner("Deployment", "storefront"), pods, ready),
		fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"storefront-58b6aa",%s,%s},"spec":{"replicas":0}}`, metadata, owner("Deployment", "storefront")),
		fmt.Sprintf(`{"apiVersion":"v1","kind":"Service","metadata":{"name":"storefront",%s},"spec":{"type":"LoadBalancer"}}`, metadata),
	}
	for n := range pods {
		status := `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`
		if n >= ready {
			status = `{"phase":"Pending"}`
		}
		list = append(list, fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"storefront-7d4f9c-%02d",%s,%s},"status":%s}`, n, metadata, owner("ReplicaSet", "storefront-7d4f9c"), status))
	}
	return list
}

func TestApplicationPage_ShowsLastUpdateIfDisconnected(t *testing.T) {
	f := newFixture(t)
	f.connectAgent("agent", "v0.1.0", nil, "prod-eu")
	f.addDisconnectedAccount("edge-harbour", time.Hour)
	f.db.SeedCache(t, "prod-eu", storefrontManifests(12, 12)...)
	f.db.SeedCache(t, "edge-harbour", storefrontManifests(5, 3)...)
	f.db.SeedCache(t, "polled", storefrontManifests(2, 2)...)
	b := f.startBrowser(f.createToken("viewer", ""))
	b.open("/console/applications?q=STORE")
	if text := evaluate[string](b, `document.querySelector("tbody").innerText`); !strings.Contains(text, "storefront\t3") {
		t.Errorf("%q", text)
	}
	b.saveScreenshots("applications")
	b.open("/console/applications/storefront")
	for account, want := range map[string][]string{
		"edge-harbour": {"Last updated ", "3 of 5 ready", "storefront-7d4f9c", "1 previous server group", "service storefront in shop, LoadBalancer"},
		"prod-eu":      {"Healthy", "12 of 12 ready"},
		"polled":       {"polled by Clouddriver", "2 of 2 ready"},
	} {
		text := evaluate[string](b, fmt.Sprintf(`document.querySelector("[data-key='%s']").innerText`, account))
		for _, part := range want {
			if !strings.Contains(text, part) {
				t.Errorf("%s lacks %q: %s", account, part, text)
			}
		}
		if strings.Contains(text, "Last updated") != (account == "edge-harbour") {
			t.Errorf("%s: %s", account, text)
		}
	}
	if n := evaluate[int](b, `document.querySelectorAll("[data-key=edge-harbour] .pods li.fair").length`); n != 2 {
		t.Errorf("%d pods are pending", n)
	}
	b.saveScreenshots("application")
}

func TestApplicationPage_ColorsPodsByReadiness(t *testing.T) {
	f := newFixture(t)
	pods := []struct{ name, status, want string }{
		{"shop-a", `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`,
			`class="good" title="shop-a: Running"`},
		{"shop-b", `{"phase":"Running","conditions":[{"type":"PodScheduled","status":"True"},{"type":"Ready","status":"False"}]}`,
			`class="bad" title="shop-b: Running, not ready"`},
		{"shop-c", `{"phase":"Running"}`, `class="bad" title="shop-c: Running, not ready"`},
		{"shop-d", `{"phase":"Pending"}`, `class="fair" title="shop-d: Pending"`},
		{"shop-e", `{"phase":"Succeeded"}`, `class="good" title="shop-e: Succeeded"`},
	}
	const owner = `{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"shop","controller":true,"uid":"1"}`
	manifests := append(make([]string, 0, 1+len(pods)),
		`{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"shop","namespace":"shop"}}`)
	for _, pod := range pods {
		manifests = append(manifests, fmt.Sprintf(
			`{"apiVersion":"v1","kind":"Pod","metadata":{"name":%q,"namespace":"shop","ownerReferences":[%s]},"status":%s}`,
			pod.name, owner, pod.status))
	}
	f.db.SeedCache(t, "prod", manifests...)
	_, page := f.logIn(f.adminToken()).get("/console/applications/shop")
	for _, pod := range pods {
		if !strings.Contains(page, pod.want) {
			t.Errorf("want %s in\n%s", pod.want, page)
		}
	}
}
