package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestWatchAccounts_SendsInitialListAndChanges(t *testing.T) {
	r := newFakeRegistry(newAccount("a"))
	e := startServer(t, r, nil)
	response := e.stream(t.Context(), "WatchAccounts", struct{}{})
	first := readFrame(t, response.Body)
	if !first.Complete || len(first.Accounts) != 1 || first.Accounts[0].Name != "a" || first.Revision == "" {
		t.Fatalf("%+v", first)
	}
	if d := cmp.Diff(
		[]string{"a/KubernetesCoreCachingAgent[1/1]", "a/KubernetesUnregisteredCustomResourceCachingAgent[1/1]"},
		first.Accounts[0].CachingAgents,
	); d != "" {
		t.Error(d)
	}
	r.set(false, newAccount("a"), newAccount("b"))
	second := readFrame(t, response.Body)
	if second.Complete || len(second.Accounts) != 2 || second.Revision == first.Revision {
		t.Fatalf("%+v", second)
	}
	r.set(true, newAccount("a"))
	if third := readFrame(t, response.Body); third.Revision != first.Revision {
		t.Errorf("the same list has the revisions %s and %s", first.Revision, third.Revision)
	}
}

func TestWatchAccounts_IsIncompleteUntilDatabaseIsVerified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := &testEndpoint{t: t, url: "http://127.0.0.1", secretFile: filepath.Join(t.TempDir(), "secret")}
		s := newTestServer(t, e.secretFile, newFakeRegistry(), nil)
		serve := func(procedure string, duration time.Duration) io.Reader {
			response := httptest.NewRecorder()
			s.Handler().ServeHTTP(response, e.newStreamRequest(must.Context(t, duration), procedure, struct{}{}))
			return response.Body
		}
		// The check succeeds only once, because its result must last through a database outage.
		results := []bool{false, false, true}
		s.opts.UsesRightDatabase = func(context.Context) (isRight bool) {
			if len(results) > 0 {
				isRight, results = results[0], results[1:]
			}
			return isRight
		}

		if f := readFrame(t, serve("HoldNewAccounts", time.Second)); f.end || f.Complete {
			t.Errorf("got %+v, so Clouddriver's cleanup would delete the rows of all agents", f)
		}
		body := serve("WatchAccounts", 3*KeepAliveInterval)
		for i, want := range []bool{false, true, true} {
			if f := readFrame(t, body); f.end || f.Complete != want {
				t.Errorf("list %d: got %+v, want complete %t", i, f, want)
			}
		}
	})
}

func TestWatchAccounts_OmitsUnchangedListIfSupported(t *testing.T) {
	for message, want := range map[string]string{`{"unchanged":true}`: "a unchanged unchanged ab unchanged",
		`{}`: "a a a ab ab"} {
		synctest.Test(t, func(t *testing.T) {
			r := newFakeRegistry(newAccount("a"))
			ctx, cancel := context.WithTimeout(t.Context(), 4*KeepAliveInterval)
			defer cancel()
			time.AfterFunc(5*KeepAliveInterval/2, func() { r.set(true, newAccount("a"), newAccount("b")) })
			body, got := recordResponse(ctx, t, r, nil, "WatchAccounts", json.RawMessage(message)), ""
			for f := readFrame(t, body); !f.end; f = readFrame(t, body) {
				got += " "
				if f.Unchanged {
					got += "unchanged"
				}
				for _, a := range f.Accounts {
					got += a.Name
				}
			}
			if got != " "+want {
				t.Errorf("%s:%s", message, got)
			}
		})
	}
}

func TestWatchAccounts_DebouncesChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFakeRegistry()
		ctx, cancel := context.WithTimeout(t.Context(), KeepAliveInterval/2)
		defer cancel()
		var all []call.Account
		for i, name := range []string{"a", "b", "c", "d", "e"} {
			all = append(all, newAccount(name))
			snapshot := slices.Clone(all)
			time.AfterFunc(time.Duration(i+1)*debounceDelay/10, func() { r.set(true, snapshot...) })
		}
		body := recordResponse(ctx, t, r, nil, "WatchAccounts", struct{}{})
		var lengths []int
		for f := readFrame(t, body); !f.end; f = readFrame(t, body) {
			lengths = append(lengths, len(f.Accounts))
		}
		if !slices.Equal(lengths, []int{0, 5}) {
			t.Errorf("lists of %d accounts", lengths)
		}
	})
}

func TestWatchAccounts_EndsImmediatelyAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startInMemoryServer(t, newFakeRegistry(), nil)
		response := e.stream(t.Context(), "WatchAccounts", struct{}{})
		readFrame(t, response.Body)
		started := time.Now()
		stopped := make(chan struct{})
		go func() { defer close(stopped); e.stop() }()
		f := readFrame(t, response.Body)
		if !f.end || f.Error == nil || f.Error.Code != "unavailable" ||
			f.Error.Message != "account stream closed: the bridge is shutting down" {
			t.Errorf("%+v", f.Error)
		}
		<-stopped
		if elapsed := time.Since(started); elapsed > drainTimeout/2 {
			t.Errorf("took %s", elapsed)
		}
	})
}

func TestHoldNewAccounts_HoldsUntilCallerDisconnects(t *testing.T) {
	r := newFakeRegistry(newAccount("a"))
	r.deleting = []call.Account{newAccount("b")} // The cleanup would delete rows that b shares with other accounts.
	e := startServer(t, r, nil)
	ctx, disconnect := context.WithCancel(t.Context())
	list := readFrame(t, e.stream(ctx, "HoldNewAccounts", struct{}{}).Body)
	if !list.Complete || len(list.Accounts) != 2 || len(list.Accounts[0].CachingAgents) == 0 ||
		len(list.Accounts[1].CachingAgents) == 0 {
		t.Errorf("%+v", list)
	}
	select {
	case cause := <-r.holdEnded:
		t.Error("the hold ended while the caller was still connected:", cause)
	default:
	}
	disconnect()
	if cause := <-r.holdEnded; !errors.Is(cause, context.Canceled) {
		t.Errorf("after the caller disconnected, the cause is %v", cause)
	}

	loading := newAccount("a")
	loading.ExtraCachingAgents = []string{"earlier"}
	r.set(false, loading)
	list = readFrame(t, e.stream(t.Context(), "HoldNewAccounts", struct{}{}).Body)
	if list.Complete || !slices.Contains(list.Accounts[0].CachingAgents, "earlier") {
		t.Errorf("while the accounts are loading: %+v", list)
	}

	// Clouddriver's cleanup continues when the bridge stops, so the cause must differ.
	e.stop()
	if cause := <-r.holdEnded; errors.Is(cause, context.Canceled) {
		t.Errorf("after the bridge stopped, the cause is %v", cause)
	}

	r = newFakeRegistry(newAccount("a"))
	r.holdErr = errors.New("the database is away")
	e = startServer(t, r, nil)
	if f := readFrame(
		t,
		e.stream(t.Context(), "HoldNewAccounts", struct{}{}).Body,
	); !f.end || f.Error == nil || f.Error.Code != "unavailable" ||
		f.Complete {
		t.Errorf("%+v", f)
	}
}

func TestCacheTypesAndAgents_IncludesAllAgentNames(t *testing.T) {
	types, agents := cacheTypesAndAgents(
		call.Account{
			Declaration:     &linkv1.Account{Name: "a", Kinds: []string{"configMap"}},
			ExtraTableTypes: []cats.Type{"CronTab.stable.example.com"},
		},
	)
	for _, want := range []string{"applications", "clusters", "pod", "configMap", "CronTab.stable.example.com"} {
		if !slices.Contains(types, want) {
			t.Errorf("%s is missing in %v", want, types)
		}
	}
	want := []string{
		"a/CustomKubernetes(CronTab.stable.example.com)[1/1]",
		"a/KubernetesCoreCachingAgent[1/1]",
		"a/KubernetesUnregisteredCustomResourceCachingAgent[1/1]",
	}
	if d := cmp.Diff(want, agents); d != "" {
		t.Error(d)
	}
}

// Clouddriver's cleanup looks up only the text after the first colon of a caching agent name.
func TestCacheTypesAndAgents_CoversAccountNamesWithColons(t *testing.T) {
	_, agents := cacheTypesAndAgents(call.Account{Declaration: &linkv1.Account{Name: "eks:eu:a"}})
	for _, want := range []string{"eu:a/KubernetesCoreCachingAgent[1/1]", "eks:eu:a/KubernetesCoreCachingAgent[1/1]"} {
		if !slices.Contains(agents, want) {
			t.Errorf("%s is missing in %v", want, agents)
		}
	}
}

func TestAccountDefinition_MatchesManagedAccount(t *testing.T) {
	a := call.Account{
		Declaration: &linkv1.Account{
			Name:                 "prod",
			Environment:          "production",
			Namespaces:           []string{"a", "b"},
			OmitKinds:            []string{"secret"},
			OnlySpinnakerManaged: true,
			Permissions: map[string]*linkv1.Roles{
				"READ":  {Roles: []string{"dev", "ops"}},
				"WRITE": {Roles: []string{"ops"}},
			},
			CachingPolicies: []*linkv1.CachingPolicy{{KubernetesKind: "replicaSet", MaxEntriesPerAgent: 7}},
			CustomResources: []*linkv1.CustomResource{
				{
					KubernetesKind: "crontab.stable.example.com",
					SpinnakerKind:  "serverGroups",
					Versioned:      true,
					Namespaced:     true,
				},
			},
			RawResources: &linkv1.RawResources{OmitKindExpressions: []string{"secret"}},
		},
		ClusterInfo: &linkv1.Facts{CustomResources: []*linkv1.CustomResource{
			{KubernetesKind: "CronTab.stable.example.com", Namespaced: true}, {KubernetesKind: "Bar.example.com"},
		}},
	}
	got, err := json.Marshal(accountDefinition(a, false))
	if err != nil {
		t.Fatal(err)
	}
	want := `{"cacheThreads":0,"cachingPolicies":[{"kubernetesKind":"replicaSet","maxEntriesPerAgent":7}],"checkPermissionsOnStartup":false,` +
		`"customResources":[{"deployPriority":"1000","kubernetesKind":"Bar.example.com","namespaced":false,"versioned":false},` +
		`{"kubernetesKind":"crontab.stable.example.com","namespaced":true,"spinnakerKind":"serverGroups","versioned":true}],` +
		`"environment":"production","kubectlExecutable":"agent://prod","metrics":false,"name":"prod","namespaces":["a","b"],"omitKinds":["secret"],` +
		`"onlySpinnakerManaged":true,"permissions":{"READ":["dev","ops"],"WRITE":["ops"]},"rawResourcesEndpointConfig":{"omitKindExpressions":["secret"]},"serviceAccount":true,` +
		`"streamingCaching":{"enabled":false}}`
	if d := cmp.Diff(want, string(got)); d != "" {
		t.Error(d)
	}
	if _, err := accountToProto(a, false, false); err != nil {
		t.Error(err)
	}
}

func TestCustomResourceDefinitions_QualifiesKindWithoutGroup(t *testing.T) {
	kinds := func(declared string, found ...string) (list []string) {
		var facts []*linkv1.CustomResource
		for _, kind := range found {
			facts = append(facts, &linkv1.CustomResource{KubernetesKind: kind, Namespaced: true})
		}
		a := call.Account{ClusterInfo: &linkv1.Facts{CustomResources: facts}, Declaration: &linkv1.Account{
			CustomResources: []*linkv1.CustomResource{{KubernetesKind: declared, SpinnakerKind: "loadBalancers"}}}}
		for _, r := range customResourceDefinitions(a, false) {
			resource := r.(map[string]any)
			list = append(list, fmt.Sprint(resource["kubernetesKind"], " ", resource["spinnakerKind"]))
		}
		return list
	}
	for _, c := range []struct{ got, want []string }{
		{kinds("VirtualService", "VirtualService.networking.istio.io"),
			[]string{"VirtualService.networking.istio.io loadBalancers"}},
		{kinds("virtualservice", "VirtualService.a.io", "VirtualService.b.io"), []string{"virtualservice loadBalancers",
			"VirtualService.a.io <nil>", "VirtualService.b.io <nil>"}},
		{kinds("VirtualService"), []string{"VirtualService loadBalancers"}},
		{kinds("Ingress", "Ingress.example.com"), []string{"Ingress loadBalancers", "Ingress.example.com <nil>"}},
	} {
		if d := cmp.Diff(c.want, c.got); d != "" {
			t.Error(d)
		}
	}
}
