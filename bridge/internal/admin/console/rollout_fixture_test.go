package console_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// fakeFleet is a real bridge that runs real rollouts of the group "shops". A fake agent serves the members, each of
// which holds one Deployment.
type fakeFleet struct {
	*fixture

	// group is the group that deploy changes.
	group    string
	clusters bridgetest.FakeClusters
}

// newFakeFleet creates the group with the given settings, which are JSON fields.
func newFakeFleet(t *testing.T, settings string, accounts ...string) *fakeFleet {
	t.Helper()
	d := storetest.Migrated(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Deck.URL = "https://spinnaker.example.com/"
	f := &fakeFleet{fixture: &fixture{t: t, db: d, Bridge: bridgetest.Run(t, c)}, group: "shops"}
	f.WaitForReady()
	f.ConnectFakePlugin()
	f.ConnectAgent(bridgetest.NewHello("agent", accounts...)).HandleOperations(f.clusters.Handle)
	f.WaitFor("the accounts are connected", func() bool {
		_, body := f.Post("/fairlead.admin.v1.AdminService/ListAccounts", "{}")
		return bridgetest.CountConnected(body) == len(accounts)
	})
	f.setGroup(settings)
	return f
}

func (f *fakeFleet) setGroup(settings string) {
	f.t.Helper()
	definition := `{"name":"shops","accounts":["shop-*"],` + settings + `}`
	code, body := f.Post("/fairlead.admin.v1.AdminService/SetGroup", fmt.Sprintf(`{"definition":%q}`, definition))
	if code != http.StatusOK {
		f.t.Fatal(code, body)
	}
}

func checkoutDeployment(version string, replicas int, memory string) string {
	return fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"checkout","namespace":"shop"},
 "spec":{"replicas":%d,"template":{"spec":{"containers":[{"name":"app","image":"registry.example.com/checkout:%s",
 "resources":{"limits":{"memory":%q}}}]}}}}`, replicas, version, memory)
}

// executionOf returns the ID of the pipeline execution that starts a rollout.
func executionOf(id string) string { return "01K8ZQ4T7M2XW9" + strings.ToUpper(id[:min(len(id), 12)]) }

// deploy starts a rollout as the plugin does for a pipeline, and returns when the rollout is in the journal. The
// channel receives the rollout's error message, which is empty after a success.
func (f *fakeFleet) deploy(id, manifest string) <-chan string {
	f.t.Helper()
	request := connect.NewRequest(&clouddriverv1.RolloutRequest{
		Id: id, Account: f.group, Operation: "KubernetesDeployManifestOperation", User: "release@example.com",
		Application: "checkout", Execution: executionOf(id) + ":stage:task", Task: id,
		Commands: []*clouddriverv1.RolloutRequest_Command{
			{Arguments: strings.Fields("apply -o json -f -"), Stdin: []byte(manifest)},
		},
		Plans: []*clouddriverv1.RolloutRequest_Plan{{Commands: []uint32{0}}},
	})
	stream, err := f.PluginClient().Rollout(f.t.Context(), request)
	must.NoError(f.t, err)
	for stream.Receive() && !stream.Msg().GetRecorded() {
		if stream.Msg().GetEnd() != nil {
			f.t.Fatalf("the rollout did not start: %v", stream.Msg())
		}
	}
	result := make(chan string, 1)
	var reader sync.WaitGroup
	f.t.Cleanup(reader.Wait)
	reader.Go(func() {
		defer stream.Close()
		for stream.Receive() && stream.Msg().GetResult() == nil {
			continue
		}
		if stream.Msg().GetResult() == nil {
			result <- fmt.Sprint("no result: ", stream.Err())
			return
		}
		result <- stream.Msg().GetResult().GetError()
	})
	return result
}

// mustDeploy runs a rollout that must succeed.
func (f *fakeFleet) mustDeploy(id, manifest string) {
	f.t.Helper()
	if message := <-f.deploy(id, manifest); message != "" {
		f.t.Fatal(message)
	}
}

// recordFakeRollout stores a rollout in the journal, as another bridge would.
func (f *fixture) recordFakeRollout(id, group string, state rollout.State) {
	f.t.Helper()
	summary, err := json.Marshal(map[string]any{"rollout": state})
	must.NoError(f.t, err)
	f.db.Exec(f.t, `DELETE FROM fairlead_group_change WHERE id = ?`, id)
	must.NoError(f.t, f.db.Open(f.t).CreateRollout(f.t.Context(), store.Rollout{
		ID: id, Group: group, Verb: "deploy", Target: "shop/Deployment checkout", Owner: "other", Bridge: "other",
		User: "release@example.com", State: string(state.Outcome), Plan: string(summary), EncryptedCommand: []byte{},
	}))
	// A heartbeat in the future keeps the rollout alive however slow the test is.
	f.db.Exec(f.t, `UPDATE fairlead_group_change SET seen = seen + 3600000 WHERE id = ? AND state = 'running'`, id)
}

// awaitText refreshes a live page in place, as its timer would, until an element contains every text.
func (b *browser) awaitText(selector string, texts ...string) {
	b.t.Helper()
	wanted, err := json.Marshal(texts)
	must.NoError(b.t, err)
	// A new refresh cancels the previous one, so start it only when no request is pending.
	b.waitFor(fmt.Sprintf(`(() => {
		const text = document.querySelector(%q)?.innerText.replace(/\s+/g, " ") ?? "";
		if (%s.every((wanted) => text.includes(wanted))) return true;
		if (window.pendingRequests === undefined) {
			const send = window.fetch;
			window.pendingRequests = 0;
			window.fetch = async (...request) => {
				window.pendingRequests++;
				try {
					const response = await send(...request);
					await response.clone().text();
					return response;
				} finally {
					setTimeout(() => window.pendingRequests--, 400);
				}
			};
		}
		if (window.pendingRequests === 0) document.dispatchEvent(new Event("visibilitychange"));
		return false;
	})()`, selector, wanted))
}

// expectPage requests a page and checks its status and HTML. A text that starts with "!" must not be in the page.
func (r *httpClient) expectPage(method, path string, wantCode int, texts ...string) {
	r.t.Helper()
	path, form, _ := strings.Cut(path, " ")
	code, page := r.send(method, path, form,
		http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Sec-Fetch-Site": {"same-origin"}})
	_, page, _ = strings.Cut(page, "<main")
	if code != wantCode {
		r.t.Errorf("%s %s: got status %d, want %d: %.2000s", method, path, code, wantCode, page)
	}
	for _, text := range texts {
		if text, isForbidden := strings.CutPrefix(text, "!"); strings.Contains(page, text) == isForbidden {
			r.t.Errorf("%s %s: the page contains %q: %t: %.2000s", method, path, text, isForbidden, page)
		}
	}
}
