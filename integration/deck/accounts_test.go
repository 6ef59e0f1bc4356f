package deck

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/chromedp/chromedp"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

func TestAccount_ShowsDisconnectedAgent(t *testing.T) {
	f := newFixture(t, object{})
	stock := f.browse(withoutPlugin, "/clusters?acct="+remote)
	stock.expect(".server-group", "web:2.4.0")
	f.stopAgent(remote)
	for _, resource := range []struct{ name, page, selector string }{
		{"deployment", "/clusters", ".server-group-title"},
		{"replicaset", "/clusters", ".server-group.clickable"},
		{"pod", "/clusters", "a.instance"},
		{"service", "/loadBalancers", ".load-balancer .clickable"},
	} {
		stock.open(resource.page + "?acct=" + remote)
		stock.openDetails(resource.selector)
		stock.expect(detailsPanel, "AgentDisconnected")
		stock.inspect("disconnected-" + resource.name)
	}

	plugin := f.browse(withPlugin, "/clusters")
	plugin.expect(banner, "Stale data in "+remote, "is disconnected (since ")
	plugin.expectAbsent(banner, canary)
	plugin.inspect("disconnected")
	plugin.open("/clusters?acct=" + remote)
	plugin.openDetails(".server-group-title")
	plugin.expect(".fl-state-unknown "+detailsPanel, "AgentDisconnected")
	plugin.expectAbsent(detailsPanel, "Not Fully Available")
	plugin.expectAbsent(detailsPanel, "Transitioning")
	plugin.inspect("disconnected-deployment")
	rows := map[string]string{"loadBalancers": ".load-balancer-pod ", "firewalls": ".security-group-pod "}
	for page, row := range rows {
		plugin.click(`a[href*="/`+application+"/"+page+`"]`, "")
		plugin.expect(row+rowHeading, strings.ToUpper(remote)+" Stale in "+group)
		plugin.inspect("stale-" + page)
	}

	err := f.Gate.REST(testenv.DeveloperUser).Get(t.Context(),
		"/manifests/"+remote+"/"+namespace+"/deployment%20web", nil)
	if !hasStatus(err, http.StatusInternalServerError) {
		t.Errorf("got %v, want status 500 instead of cached data for a client other than Deck", err)
	}
}

func TestAccount_MarksClusterThatMissedRelease(t *testing.T) {
	f := newFixture(t, object{"waves": waves("0s", "0s"), "skipAbsent": true})
	must.NoError(t, f.Stop(t.Context(), "agent", f.clusterIndex(remote), false))
	reconnect := sync.OnceFunc(func() {
		must.NoError(t, f.Start(context.Background(), "agent", f.clusterIndex(remote)))
	})
	t.Cleanup(reconnect)
	plugin, _ := f.start(withPlugin, deployStage(group, deployment(newImage)))
	plugin.expect(executionStatus, orca.Succeeded)
	reconnect()

	plugin.open("/clusters")
	plugin.expect(banner, "Behind the last release to "+group+": "+remote, "deployment web")
	plugin.expect(rowHeading, strings.ToUpper(remote)+" Behind in "+group, strings.ToUpper(canary)+" in "+group)
	plugin.inspect("behind")
	checkCurrent := func(ctx context.Context, user, app string) error {
		view, err := f.readView(ctx, user, canary, app, "fairlead-accounts")
		if strings.Contains(view, "behind") {
			return fmt.Errorf("%s sees %s in application %s", user, view, app)
		}
		return err
	}
	must.NoError(t, checkCurrent(t.Context(), testenv.ReaderUser, publicApplication))

	_, _, err := f.RESTAs(testenv.AdminUser).Run(must.Context(t, waitTimeout),
		testenv.Deploy(group, application, deployment(newImage)))
	must.NoError(t, err)
	f.wait(func(ctx context.Context) error { return checkCurrent(ctx, testenv.DeveloperUser, application) })
}

// openDetails clicks a resource until its panel opens, because Deck can lose a click right after it has loaded.
func (b *browser) openDetails(selector string) {
	b.t.Helper()
	b.wait(func(context.Context) error {
		if text, err := b.text(detailsPanel); err != nil || text != "" {
			return err
		}
		if address, err := run(b, chromedp.Location()); err == nil && !strings.Contains(address, "Details/") {
			b.click(selector, "")
		}
		return fmt.Errorf("%s has opened no panel", selector)
	})
}

func TestAccount_ShowsFreezeReasonAsText(t *testing.T) {
	const reason = "Holiday sale, see <b>OPS-12</b> and [the *plan*](#plan)"
	f, frozen := newFixture(t, object{"waves": waves("0s", "0s")}), []string{"us-east"}
	_, err := f.admin.FreezeAccounts(t.Context(), connect.NewRequest(&adminv1.FreezeAccountsRequest{
		Patterns: frozen, Until: timestamppb.New(time.Now().Add(time.Hour)), Reason: reason}))
	must.NoError(t, err)
	t.Cleanup(func() {
		_, err := f.admin.UnfreezeAccounts(context.Background(),
			connect.NewRequest(&adminv1.UnfreezeAccountsRequest{Patterns: frozen}))
		must.NoError(t, err)
	})
	plugin := f.browse(withPlugin, "/clusters")
	plugin.expect(banner, "Changes are frozen", "us-east", reason)
	plugin.inspect("frozen")

	stock, execution := f.start(withoutPlugin, deployStage(group, deployment(newImage)))
	stock.expect(stageError, "us-east", "frozen", reason)
	stock.inspect("frozen-stage")
	plugin.open(stageRoute(execution))
	plugin.expect(rolloutCard, "0 of 4 clusters changed", "Rejected", "us-east", reason)
	plugin.inspect("frozen-stage")
	f.awaitImage(oldImage, members...)
}
