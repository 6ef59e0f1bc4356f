package console_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/chromedp/chromedp"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

var driftClusterCount = flag.Int("drift-clusters", 5, "number of fake clusters in the test of drift and sync")

const settingsManifest = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"shop"},` +
	`"data":{"color":"blue"}}`

// olderSettings returns the ConfigMap as a deploy has left it long ago.
func olderSettings(color string) string {
	return strings.NewReplacer("blue", color, `"name"`, `"managedFields":[{"manager":"kubectl","operation":"Apply",`+
		`"time":"2020-01-01T00:00:00Z","fieldsV1":{"f:data":{"f:color":{}}}}],"name"`).Replace(settingsManifest)
}

func (f *fixture) expireRollouts() { f.db.Exec(f.t, `DELETE FROM fairlead_group_change`) }

// fakeConfigMaps is a fleet of fake clusters that each store one ConfigMap.
type fakeConfigMaps struct {
	names []string
	// live has the manifest of each account that has one.
	live sync.Map
	// failures has a *linkv1.Failure for the dry runs and changes of an account.
	failures sync.Map
	// operations is locked to hold back all operations, and writes to hold back only changes.
	operations, writes sync.Mutex
}

func (c *fakeConfigMaps) handle(start *linkv1.Start) (string, *linkv1.Failure) {
	c.operations.Lock()
	defer c.operations.Unlock()
	op, account := start.GetOperation(), start.GetAccount()
	if op.GetApply() != nil {
		c.writes.Lock()
		defer c.writes.Unlock()
	}
	failure, hasFailure := c.failures.Load(account)
	switch live, exists := c.live.Load(account); {
	case op.GetGet() != nil && exists:
		return fmt.Sprint(live), nil
	case op.GetGet() != nil:
		return "", &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "NotFound", Code: 404}
	case hasFailure:
		return "", failure.(*linkv1.Failure)
	case op.GetApply() != nil:
		c.live.Store(account, settingsManifest)
	}
	return settingsManifest, nil
}

// newDeployedGroup returns a fixture with the group "shops", to whose n members a ConfigMap has been deployed.
func newDeployedGroup(t *testing.T, n int) (*fixture, *fakeConfigMaps) {
	t.Helper()
	f, clusters := newFixture(t), &fakeConfigMaps{}
	for i := range n {
		clusters.names = append(clusters.names, fmt.Sprintf("shop-%04d", i))
	}
	f.ConnectAgent(bridgetest.NewHello("agent", clusters.names...)).HandleOperations(clusters.handle)
	f.WaitFor("the accounts are connected", func() bool {
		return bridgetest.CountConnected(f.callAdmin("ListAccounts", map[string]any{})) == n
	})
	f.saveGroup(`{"name":"shops","accounts":["shop-*"]}`)
	operator := f.logIn(f.adminToken())
	operator.expectGet("/console/groups/shops/drift", http.StatusBadRequest, "Not checked", "deploy to the group first",
		"!No drift", "!data-refresh")
	operator.expectGet("/console/groups/shops/sync", http.StatusOK, "No deployed resources are stored", "!verdict good")

	transport := &http.Transport{DisableKeepAlives: true}
	client := adminv1connect.NewAdminServiceClient(&http.Client{Transport: transport}, f.URL)
	request := connect.NewRequest(&adminv1.ExecuteRequest{
		Account: "shops", Arguments: strings.Fields("apply -o json -f -"), Stdin: []byte(settingsManifest),
	})
	request.Header().Set("Authorization", "Bearer "+f.adminToken())
	stream, err := client.Execute(t.Context(), request)
	must.NoError(t, err)
	for stream.Receive() {
		t.Log(stream.Msg())
	}
	must.NoError(t, errors.Join(stream.Err(), stream.Close()))
	return f, clusters
}

// waitForSyncs waits until the states of the syncs are the given ones, oldest first.
func (f *fixture) waitForSyncs(states string) {
	f.t.Helper()
	f.WaitFor("the syncs are "+states, func() bool {
		return strings.Join(f.db.QueryStrings(f.t,
			`SELECT state FROM fairlead_group_change WHERE verb = 'sync' ORDER BY began`), " ") == states
	})
}

func TestDriftAndSync_FoldClustersAndNeverHideUncheckedOnes(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	n := *driftClusterCount
	f, clusters := newDeployedGroup(t, n)
	b := f.startBrowser(f.createToken("account-manager", "shop*"))
	b.open("/console/groups/shops/drift")
	b.expectVisible(".verdict.good", "No drift. Checked 1 resource in ")
	b.open("/console/groups/shops/sync")
	b.expectVisible(".verdict.good", "Nothing to sync")

	f.addDisconnectedAccount("shop-offline-1", time.Hour)
	f.addDisconnectedAccount("shop-offline-2", 2*time.Hour)
	b.open("/console/groups/shops/drift")
	b.expectVisible(".verdict.fair", "The check is incomplete", "2 of ", "!No drift")
	b.expectVisible("#not-checked", "Not checked 2 clusters", "shop-offline-1 shop-offline-2")
	b.open("/console/groups/shops/sync")
	b.expectVisible(".verdict.fair", "2 clusters cannot be checked or synced")

	// The first fifth of the clusters has another version. Two more lack the resource, and one of them rejects it.
	changed, missing, rejecting := clusters.names[:n/5], clusters.names[n/5], clusters.names[n/5+1]
	f.expireRollouts()
	for _, name := range changed {
		clusters.live.Store(name, olderSettings("<b>red</b>"))
	}
	clusters.live.Delete(missing)
	clusters.live.Delete(rejecting)
	clusters.failures.Store(rejecting, &linkv1.Failure{Cause: linkv1.Failure_CAUSE_SERVER, Reason: "Forbidden",
		Code: 403, Message: maliciousHTML})
	b.open("/console/groups/shops/drift")
	b.expectVisible(".verdict.bad", "Drift in 1 resource", "could not be checked")
	b.expectVisible("#resources", "configmap/shop/settings", "Missing 2 clusters "+missing+" "+rejecting, "data.color",
		"blue", "<b>red</b>", fmt.Sprintf("Changed %d cluster", len(changed)))
	b.inspect("group-drift")

	b.clickAndLoad(`.actions a[href$="/sync"]`)
	b.expectVisible(".verdict", fmt.Sprintf("The sync changes %d clusters", len(changed)+1), "leaves out 3 clusters")
	b.expectVisible("#changes", "Create 1 cluster configmap/shop/settings "+missing, "Update", "data.color",
		"<b>red</b>", "blue")
	b.expectVisible("#not-synced", "2 clusters The agent is not connected", "<script>", rejecting)
	b.inspect("group-sync")
	if *screenshotDir != "" {
		b.open("/console/groups/shops/edit")
		b.fillIn("except", "*7")
		b.clickAndLoad("#show-preview")
		b.saveScreenshots("group-edit-fleet")
		b.open("/console/groups/shops/sync")
	}

	// A cluster that falls behind after the preview is not changed, because nobody has confirmed that.
	late := clusters.names[n-1]
	clusters.live.Delete(late)
	b.clickAndLoad("#sync")
	f.waitForSyncs("complete")
	id := f.db.QueryStrings(t, `SELECT id FROM fairlead_group_change WHERE verb = 'sync'`)[0]
	must.Eventually(t, time.Minute, "the browser shows the rollout", func() bool {
		path, err := chromedp.Run(b, chromedp.Evaluate[string]("location.pathname"))
		return err == nil && path == "/console/rollouts/"+id
	})
	for name, want := range map[string]bool{changed[0]: true, missing: true, rejecting: false, late: false} {
		if live, _ := clusters.live.Load(name); (live == settingsManifest) != want {
			t.Errorf("%s has %v after the sync", name, live)
		}
	}
	checkSlowSync(f, clusters, late)
	checkSyncStopsOnRevocation(f, clusters, changed[0], missing)
}

// checkSlowSync starts a sync of an account while the clusters do not respond, and disconnects.
func checkSlowSync(f *fixture, clusters *fakeConfigMaps, account string) {
	operator := f.logIn(f.adminToken())
	clusters.operations.Lock()
	release := sync.OnceFunc(clusters.operations.Unlock)
	defer release()
	ctx, disconnect := context.WithCancel(must.Context(f.t, time.Minute))
	defer disconnect()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, f.URL+"/console/groups/shops/sync",
		strings.NewReader("accounts="+account))
	must.NoError(f.t, err)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := operator.Do(request)
	must.NoError(f.t, err)
	for lines := bufio.NewScanner(response.Body); !strings.Contains(lines.Text(), "It continues if you leave"); {
		if !lines.Scan() {
			f.t.Fatalf("the page has no waiting message: %v", lines.Err())
		}
	}
	disconnect()
	must.NoError(f.t, response.Body.Close())
	release()
	f.waitForSyncs("complete complete")
	var outcomes []string
	f.WaitFor("both syncs are audited", func() bool {
		outcomes = f.db.QueryStrings(f.t, `SELECT outcome FROM fairlead_audit WHERE detail LIKE 'noWait=true %'`)
		return len(outcomes) == 2
	})
	if got := strings.Join(outcomes, ", "); got != "ok, ok" {
		f.t.Errorf("the audit log has the outcomes %q for two syncs that started", got)
	}
	operator.expectGet("/console/", http.StatusOK, "<b>Sync group</b> shops", "!Check or sync")
}

// checkSyncStopsOnRevocation revokes a user's token during the first wave of the user's sync.
func checkSyncStopsOnRevocation(f *fixture, clusters *fakeConfigMaps, first, second string) {
	clusters.live.Delete(first)
	clusters.live.Delete(second)
	clusters.writes.Lock()
	release := sync.OnceFunc(clusters.writes.Unlock)
	defer release()
	var user struct{ ID, Token string }
	must.NoError(f.t, json.Unmarshal([]byte(f.callAdmin("CreateToken", map[string]any{"role": "operator"})), &user))
	if _, body := f.WithToken(user.Token).Post("/fairlead.admin.v1.AdminService/SyncGroup", fmt.Sprintf(
		`{"group":"shops","accounts":[%q,%q],"noWait":true}`, first, second)); !strings.Contains(body, "rolloutId") {
		f.t.Fatalf("want the ID of the rollout, got %s", body)
	}
	f.callAdmin("RevokeToken", map[string]any{"id": user.ID})
	f.WaitFor("the sync is stopping", func() bool {
		return len(f.db.QueryStrings(f.t, `SELECT id FROM fairlead_group_change WHERE plan LIKE '%was canceled%'`)) > 0
	})
	release()
	f.WaitFor("the sync has ended", func() bool {
		return len(f.db.QueryStrings(f.t, `SELECT id FROM fairlead_group_change WHERE state = 'running'`)) == 0
	})
	if _, isChanged := clusters.live.Load(second); isChanged {
		f.t.Error("the sync changed its second wave after the token was revoked")
	}
}

func TestDriftPage_ReplacesWaitingMessageWithResult(t *testing.T) {
	t.Parallel()
	requireBrowser(t)
	f, clusters := newDeployedGroup(t, 2)
	b := f.startBrowser(f.adminToken())
	clusters.operations.Lock()
	release := sync.OnceFunc(clusters.operations.Unlock)
	defer release()
	b.do(chromedp.Evaluate[chromedp.Void](`location.assign("/console/groups/shops/drift")`))
	must.Eventually(t, time.Minute, "the waiting message is shown", func() bool {
		text, err := chromedp.Run(b, chromedp.Evaluate[string]("document.body.innerText"))
		return err == nil && strings.Contains(text, "Comparing every cluster")
	})
	release()
	b.waitForNextPage()
	b.expectVisible("main", "No drift", "!Comparing every cluster")
	if n := evaluate[int](b, `document.querySelectorAll("h1").length`); n != 1 {
		t.Errorf("the page has %d h1 headings", n)
	}
	b.inspect("group-no-drift")
}

func TestSyncPreview_ShowsFieldsThatUpdatesOverwrite(t *testing.T) {
	t.Parallel()
	f, clusters := newDeployedGroup(t, 3)
	operator := f.logIn(f.adminToken())
	operator.expectGet("/console/rollouts/"+f.db.QueryStrings(t, `SELECT id FROM fairlead_group_change`)[0],
		http.StatusOK, "Planned changes", "to create", "!>created<")

	clusters.live.Delete(clusters.names[0])
	operator.expectGet("/console/groups/shops/sync", http.StatusOK, "Create", "!skipped")
	clusters.live.Store(clusters.names[1], strings.Replace(settingsManifest, "blue", "red", 1))
	operator.expectGet("/console/groups/shops/sync", http.StatusOK, "changed in the cluster: data.color",
		"--overwrite", "The sync changes 1 cluster", "No change is needed in 1 cluster")
	f.expireRollouts()
	clusters.live.Store(clusters.names[1], olderSettings("red"))
	operator.expectGet("/console/groups/shops/sync", http.StatusOK, "data.color",
		"live <del>red</del> after the sync <ins>blue</ins>")
}
