package fakekube

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/testenv"
)

func secretJSON(name, color, value string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","type":"Opaque","metadata":{"name":%q,"labels":{"color":%q}},"data":{"v":%q}}`, name, color, value)
}

const (
	thingsPath = "/apis/talk.example.com/v1/namespaces/NAMESPACE/things"
	crdsPath   = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	thingsCRD  = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"things.talk.example.com"},
		"spec":{"group":"talk.example.com","names":{"kind":"Thing","plural":"things"},"scope":"Namespaced",
		"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}`
)

func thingJSON(name string, n int) string {
	return fmt.Sprintf(`{"apiVersion":"talk.example.com/v1","kind":"Thing","metadata":{"name":%q},"spec":{"n":%d}}`,
		name, n)
}

// script holds the steps that run against both API servers. Each step starts from the state that the previous step
// left.
var script = []struct {
	name string
	run  func(s *recordingClient)
}{
	{"a namespace is created", func(s *recordingClient) {
		status, _, _ := s.roundTrip("POST", "/api/v1/namespaces", "application/json",
			`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"`+s.namespace+
				`","labels":{"kubernetes.io/metadata.name":"`+s.namespace+`"}}}`)
		s.record("%d", status)
	}},
	{"version and health", func(s *recordingClient) {
		status, _, content := s.roundTrip("GET", "/version", "application/json", "")
		s.record("%d %v.%v", status, content["major"], content["minor"])
		s.call("GET", "/readyz", "")
	}},
	{"empty list", func(s *recordingClient) { s.call("GET", secretsPath, "") }},
	{"objects are created", func(s *recordingClient) {
		for i, color := range []string{"red", "blue", "red", "blue", "red", "blue", "red"} {
			s.call("POST", secretsPath, secretJSON(string(rune('a'+i)), color, "MQ=="))
		}
	}},
	{"invalid creates", func(s *recordingClient) {
		s.call("POST", secretsPath, secretJSON("a", "red", "Mg=="))
		s.call("POST", "/api/v1/namespaces/not-there/secrets", secretJSON("a", "red", "Mg=="))
		for _, body := range []string{`{`, `{"metadata":{}}`} {
			status, _, content := s.roundTrip("POST", secretsPath, "application/json", body)
			s.record("%v %v", status >= 400 && status < 500, content["kind"])
		}
	}},
	{"objects by name", func(s *recordingClient) {
		s.call("GET", secretsPath+"/a", "")
		s.call("GET", secretsPath+"/none", "")
		s.callWithAccept("GET", secretsPath+"/a", metadataAccept, "")
	}},
	{"unknown paths", func(s *recordingClient) {
		for _, path := range []string{"/api/v1/nonsense", "/api/v1/namespaces/NAMESPACE/nonsense",
			"/apis/apps/v1/nonsense", "/apis/no.such/v1/things", "/apis/apps/v9/deployments"} {
			status, _, content := s.roundTrip("GET", path, "application/json", "")
			s.record("%d %v", status, content["reason"])
		}
	}},
	{"pages", func(s *recordingClient) { s.listPages("limit=3", nil) }},
	{"pages with a selector", func(s *recordingClient) { s.listPages("limit=2&labelSelector=color%3Dred", nil) }},
	{"pages are a consistent snapshot", func(s *recordingClient) {
		s.listPages("limit=2", func() {
			s.call("DELETE", secretsPath+"/c", "")
			s.call("POST", secretsPath, secretJSON("aa", "green", "MQ=="))
			s.call("POST", secretsPath, secretJSON("dd", "green", "MQ=="))
			s.call("PUT", secretsPath+"/e", secretJSON("e", "green", "Mg=="))
		})
		s.call("GET", secretsPath, "")
	}},
	{"selectors", func(s *recordingClient) {
		for _, q := range []string{
			"fieldSelector=metadata.name%3Db", "fieldSelector=metadata.name!%3Db", "fieldSelector=metadata.name%3Dnone",
			"labelSelector=color%3Dgreen", "labelSelector=color+in+(green,blue)",
			"labelSelector=!color", "labelSelector=color%3Dgreen&fieldSelector=metadata.name%3De",
		} {
			s.record("%s", q)
			s.call("GET", secretsPath+"?"+q, "")
		}
	}},
	{"invalid list options", func(s *recordingClient) {
		for _, q := range []string{"labelSelector=!!", "fieldSelector=%3D%3D%3D", "fieldSelector=spec.x%3Dy",
			"continue=nonsense", "resourceVersion=x", "resourceVersion=-1", "limit=x", "resourceVersionMatch=Exact",
			"resourceVersionMatch=NotOlderThan", "sendInitialEvents=true"} {
			status, _, content := s.roundTrip("GET", secretsPath+"?"+q, "application/json", "")
			s.record("%s: %d %v", q, status, content["reason"])
		}
	}},
	{"list resource versions", func(s *recordingClient) {
		_, _, list := s.roundTrip("GET", secretsPath, "application/json", "")
		version := metadataString(list, "resourceVersion")
		later := s.call("POST", secretsPath, secretJSON("later", "red", "MQ=="))
		// The real server's cache can lag behind etcd, so wait until it has caught up.
		s.roundTrip("GET", secretsPath+"?resourceVersionMatch=NotOlderThan&resourceVersion="+metadataString(later,
			"resourceVersion"), "application/json", "")
		for _, q := range []string{
			"resourceVersion=0", "resourceVersion=0&limit=2",
			"resourceVersion=" + version + "&resourceVersionMatch=Exact",
			"resourceVersion=" + version + "&resourceVersionMatch=NotOlderThan",
			"resourceVersion=" + version, "resourceVersion=" + version + "&limit=100",
		} {
			s.record("%s", strings.ReplaceAll(q, version, "VERSION"))
			s.call("GET", secretsPath+"?"+q, "")
		}
		n, _ := strconv.ParseInt(version, 10, 64)
		s.call("GET", secretsPath+"?resourceVersion="+strconv.FormatInt(n+1e6, 10), "")
	}},
	{"writes", func(s *recordingClient) {
		s.call("PUT", secretsPath+"/none", secretJSON("none", "red", "Mg=="))
		s.call("PUT", secretsPath+"/a", secretJSON("a", "red", "Mw=="))
		s.call("PUT", secretsPath+"/a", secretJSON("a", "red", "Mw=="))
		s.call("PUT", secretsPath+"/a", strings.Replace(secretJSON("a", "red", "NA=="), `"metadata":{`,
			`"metadata":{"resourceVersion":"1",`, 1))
		status, _, _ := s.roundTrip("PUT", secretsPath+"/a", "application/json", secretJSON("b", "red", "NA=="))
		s.record("another name: %d", status)
		s.call("DELETE", secretsPath+"/none", "")
	}},
	{"a watch from a version", func(s *recordingClient) {
		_, _, list := s.roundTrip("GET", secretsPath, "application/json", "")
		version := metadataString(list, "resourceVersion")
		s.call("POST", secretsPath, secretJSON("w1", "red", "MQ=="))
		w := s.watch(secretsPath, "application/json", "resourceVersion="+version)
		defer w.close()
		w.recordEvents(1)
		s.call("PUT", secretsPath+"/w1", secretJSON("w1", "red", "Mg=="))
		w.recordEvents(1)
		s.call("PUT", secretsPath+"/w1", secretJSON("w1", "red", "Mg==")) // no change
		s.call("DELETE", secretsPath+"/w1", "")
		w.recordEvents(1)
		again := s.watch(secretsPath, "application/json", "resourceVersion="+version)
		defer again.close()
		again.recordEvents(3)
	}},
	{"watches are scoped to their namespace", func(s *recordingClient) {
		_, _, list := s.roundTrip("GET", secretsPath, "application/json", "")
		version := metadataString(list, "resourceVersion")
		other := s.watch("/api/v1/namespaces/default/secrets", "application/json", "resourceVersion="+version,
			"timeoutSeconds=1")
		defer other.close()
		all := s.watch("/api/v1/secrets", "application/json", "resourceVersion="+version,
			"fieldSelector=metadata.namespace="+s.namespace)
		defer all.close()
		s.call("POST", secretsPath, secretJSON("w2", "red", "MQ=="))
		all.recordEvents(1)
		other.recordEvents(1)
	}},
	{"a watch without a version sends existing objects", func(s *recordingClient) {
		for _, version := range []string{"", "0"} {
			w := s.watch(secretsPath, "application/json", "resourceVersion="+version, "labelSelector=color=blue")
			w.recordEvents(3)
			w.close()
		}
	}},
	{"a watch with a selector", func(s *recordingClient) {
		_, _, list := s.roundTrip("GET", secretsPath, "application/json", "")
		version := metadataString(list, "resourceVersion")
		red := s.watch(secretsPath, "application/json", "resourceVersion="+version, "labelSelector=color=red")
		defer red.close()
		byName := s.watch(secretsPath, "application/json", "resourceVersion="+version, "fieldSelector=metadata.name=w3")
		defer byName.close()
		s.call("POST", secretsPath, secretJSON("w3", "blue", "MQ=="))
		s.call("PUT", secretsPath+"/w3", secretJSON("w3", "red", "MQ=="))
		s.call("PUT", secretsPath+"/w3", secretJSON("w3", "red", "Mg=="))
		s.call("PUT", secretsPath+"/w3", secretJSON("w3", "blue", "Mg=="))
		s.call("DELETE", secretsPath+"/w3", "")
		red.recordEvents(3)
		byName.recordEvents(5)
	}},
	{"a watch with initial events", func(s *recordingClient) {
		w := s.watch(secretsPath, "application/json", "sendInitialEvents=true", "resourceVersionMatch=NotOlderThan",
			"allowWatchBookmarks=true", "labelSelector=color=green")
		defer w.close()
		w.recordEvents(4)
		s.call("PUT", secretsPath+"/aa", secretJSON("aa", "green", "OQ=="))
		w.recordEvents(1)
		w = s.watch(secretsPath, "application/json", "sendInitialEvents=true", "allowWatchBookmarks=true")
		w.close()
	}},
	{"a watch sends a bookmark before its timeout", func(s *recordingClient) {
		w := s.watch(secretsPath, "application/json", "allowWatchBookmarks=true", "timeoutSeconds=4",
			"resourceVersion="+s.currentVersion())
		defer w.close()
		elsewhere := "/api/v1/namespaces/default/secrets"
		s.roundTrip("POST", elsewhere, "application/json", secretJSON(s.namespace, "red", "MQ=="))
		s.roundTrip("DELETE", elsewhere+"/"+s.namespace, "application/json", "")
		w.recordUntilEnd()
	}},
	{"metadata only", func(s *recordingClient) {
		s.callWithAccept("GET", secretsPath+"?limit=2", metadataListAccept, "")
		s.callWithAccept("GET", "/api/v1/namespaces?fieldSelector=metadata.name%3D"+s.namespace, metadataListAccept, "")
		w := s.watch(secretsPath, metadataAccept, "resourceVersion="+s.currentVersion(), "allowWatchBookmarks=true")
		defer w.close()
		s.call("PUT", secretsPath+"/a", secretJSON("a", "red", "NQ=="))
		w.recordEvents(1)
	}},
	{"a kind is defined", func(s *recordingClient) {
		s.define()
		s.call("GET", thingsPath, "")
		for _, name := range []string{"a", "b", "c", "d"} {
			s.call("POST", thingsPath, thingJSON(name, 1))
		}
		s.call("GET", thingsPath+"?limit=2", "")
		s.callWithAccept("GET", thingsPath+"?limit=2", metadataListAccept, "")
	}},
	{"compacted history", func(s *recordingClient) {
		_, _, list := s.roundTrip("GET", thingsPath+"?limit=2", "application/json", "")
		token := metadataString(list, "continue")
		s.call("POST", thingsPath, thingJSON("e", 1))
		s.compact()
		expired := s.call("GET", thingsPath+"?limit=2&continue="+url.QueryEscape(s.tokenWithVersion(token, 2)), "")
		s.call("GET", thingsPath+"?limit=100&continue="+url.QueryEscape(metadataString(expired, "continue")), "")
		s.call("GET", thingsPath+"?resourceVersionMatch=Exact&resourceVersion=2", "")
		w := s.watch(thingsPath, "application/json", "resourceVersion=1")
		defer w.close()
		w.recordEvents(2)
		s.call("GET", thingsPath+"?resourceVersion=1&resourceVersionMatch=NotOlderThan", "")
	}},
	{"a watch from a future version", func(s *recordingClient) {
		n, _ := strconv.ParseInt(s.currentVersion(), 10, 64)
		w := s.watch(secretsPath, "application/json", "resourceVersion="+strconv.FormatInt(n+1e6, 10),
			"timeoutSeconds=1")
		defer w.close()
		w.recordEvents(1)
	}},
	{"a kind is removed", func(s *recordingClient) {
		w := s.watch(thingsPath, "application/json", "sendInitialEvents=true", "resourceVersionMatch=NotOlderThan",
			"allowWatchBookmarks=true")
		defer w.close()
		w.recordEvents(6)
		s.undefine()
		w.recordUntilEnd("BOOKMARK") // The real server sends bookmarks at unpredictable times.
		s.eventually("it is gone", func() bool {
			status, _, _ := s.roundTrip("GET", thingsPath, "application/json", "")
			return status == http.StatusNotFound
		})
		status, kind, _ := s.roundTrip("GET", thingsPath, "application/json", "")
		s.record("%d %s", status, kind)
	}},
	{"unsupported methods", func(s *recordingClient) {
		status, _, content := s.roundTrip("POST", secretsPath+"/a", "application/json", secretJSON("a", "red", "MQ=="))
		s.record("%d %v", status, content["reason"])
	}},
}

const (
	metadataAccept     = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"
	metadataListAccept = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"
)

// currentVersion returns the current resource version.
func (s *recordingClient) currentVersion() string {
	_, _, list := s.roundTrip("GET", secretsPath+"?limit=1", "application/json", "")
	return metadataString(list, "resourceVersion")
}

// listPages lists all pages, and calls afterFirstPage, if not nil, between the first and the second.
func (s *recordingClient) listPages(query string, afterFirstPage func()) {
	next := ""
	for page := range 10 {
		content := s.call("GET", secretsPath+"?"+query+"&continue="+url.QueryEscape(next), "")
		if next = metadataString(content, "continue"); next == "" {
			return
		}
		if page == 0 && afterFirstPage != nil {
			afterFirstPage()
		}
	}
	s.t.Error("the listing does not end")
}

// The same script must produce the same responses from the fake and from a real API server.
func TestCluster_MatchesRealAPIServer(t *testing.T) {
	plane := testenv.Kube(t)
	file, err := os.ReadFile(plane.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	real := newRecordingClient(t, clientConfig(t, file))
	real.compact = func() { compactEtcd(t, plane.Etcd, real.currentVersion()) }
	real.define = func() {
		if status, _, content := real.roundTrip("POST", crdsPath, "application/json",
			thingsCRD); status != http.StatusCreated {
			t.Fatal(status, content)
		}
		real.eventually("the kind is served", func() bool {
			status, _, _ := real.roundTrip("GET", thingsPath, "application/json", "")
			return status == http.StatusOK
		})
	}
	real.undefine = func() { real.roundTrip("DELETE", crdsPath+"/things.talk.example.com", "application/json", "") }
	t.Cleanup(func() {
		request, _ := http.NewRequestWithContext(context.Background(), http.MethodDelete,
			real.baseURL+"/api/v1/namespaces/"+real.namespace, nil)
		if resp, err := real.client.Do(request); err == nil {
			_ = resp.Body.Close()
		}
	})
	cluster := Start(t).Add("fake")
	kubeconfig, err := cluster.Kubeconfig()
	if err != nil {
		t.Fatal(err)
	}
	fake := newRecordingClient(t, clientConfig(t, kubeconfig))
	fake.compact = cluster.Compact
	fake.define = func() {
		cluster.Define(Resource{Group: "talk.example.com", Version: "v1", Kind: "Thing", Plural: "things",
			Custom: true})
	}
	fake.undefine = func() { cluster.Undefine("talk.example.com", "things") }
	for _, step := range script {
		t.Run(step.name, func(t *testing.T) {
			if step.name == "version and health" { // This step compares version numbers.
				plane.RequirePinnedRelease(t)
			}
			for _, s := range []*recordingClient{real, fake} {
				s.transcript.Reset()
				s.t = t
				step.run(s)
			}
			if difference := cmp.Diff(strings.Split(real.transcript.String(), "\n"),
				strings.Split(fake.transcript.String(),
					"\n")); difference != "" {
				t.Errorf("- real, + fake:\n%s", difference)
			}
		})
	}
}

// compactEtcd discards the etcd history before version.
func compactEtcd(t *testing.T, etcd, version string) {
	t.Helper()
	client := &http.Client{Timeout: time.Minute}
	defer client.CloseIdleConnections()
	resp, err := client.Post(etcd+"/v3/kv/compaction", "application/json",
		strings.NewReader(`{"revision":"`+version+`","physical":true}`))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("etcd does not compact: %s", resp.Status)
	}
}
