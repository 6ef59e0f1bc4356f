package viewsapi_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/bridge/internal/admin/api/viewsapi"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

const commonMetadata = `"creationTimestamp":"2026-12-01T08:00:00Z","namespace":"shop"`

// appManifests returns the manifests of an application: a Deployment with a ReplicaSet and a pod, and a Service.
func appManifests(app string) []string {
	return []string{
		fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":%q,%s},"spec":{"replicas":2},"status":{"readyReplicas":1}}`, app, commonMetadata),
		fmt.Sprintf(`{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"%[1]s-7d",%[2]s,"ownerReferences":[{"apiVersion":"apps/v1","kind":"Deployment","name":%[1]q,"controller":true,"uid":"1"}]},"spec":{"replicas":2},"status":{"readyReplicas":1}}`, app, commonMetadata),
		fmt.Sprintf(`{"apiVersion":"v1","kind":"Pod","metadata":{"name":"%[1]s-7d-x",%[2]s,"ownerReferences":[{"apiVersion":"apps/v1","kind":"ReplicaSet","name":"%[1]s-7d","controller":true,"uid":"2"}]},"status":{"phase":"Running"}}`, app, commonMetadata),
		fmt.Sprintf(`{"apiVersion":"v1","kind":"Service","metadata":{"name":%q,%s},"spec":{"type":"ClusterIP"}}`, app, commonMetadata),
	}
}

func TestViews_ReadApplicationsFromClouddriverTables(t *testing.T) {
	ctx := admin.WithCaller(t.Context(), admin.Caller{Identity: identity.Identity{Role: identity.RoleViewer}})
	d := storetest.Start(t).NewDatabase(t)
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	v := &viewsapi.ApplicationsHandler{Cache: s, Dialect: s.Dialect()}
	list := func(r *adminv1.ListApplicationsRequest) string {
		t.Helper()
		resp, err := v.ListApplications(ctx, connect.NewRequest(r))
		if err != nil {
			t.Fatal(err)
		}
		text := ""
		for _, a := range resp.Msg.GetApplications() {
			text += fmt.Sprint(a.GetName(), a.GetAccounts(), " ")
		}
		if resp.Msg.GetMore() {
			text += "…"
		}
		return text
	}
	if got := list(&adminv1.ListApplicationsRequest{}); got != "" {
		t.Errorf("without tables: %s", got)
	}
	for _, app := range []string{"storefront", "billing", "storage"} {
		d.SeedCache(t, "prod", appManifests(app)...)
	}
	d.SeedCache(t, "prod-eu", appManifests("storefront")...)
	for want, r := range map[string]*adminv1.ListApplicationsRequest{
		"billing[prod] storage[prod] storefront[prod prod-eu] ": {},
		"storefront[prod prod-eu] ":                             {Account: "prod-eu"},
		"storage[prod] storefront[prod prod-eu] ":               {Contains: "STOR"},
		"billing[prod] …":                                       {Limit: 1},
		"storage[prod] …":                                       {Limit: 1, After: "billing"},
		"":                                                      {Contains: "%"},
	} {
		if got := list(r); got != want {
			t.Errorf("%v: %s, want %s", r, got, want)
		}
	}
	resp, err := v.GetApplication(ctx, connect.NewRequest(&adminv1.GetApplicationRequest{Name: "storefront"}))
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, o := range resp.Msg.GetObjects() {
		got += fmt.Sprintln(o.GetAccount(), o.GetGroup(), o.GetKind(), o.GetNamespace(), o.GetName(), o.GetOwner(),
			o.GetReady(), o.GetWanted(), o.GetPhase(), o.GetCreated().AsTime().Format("15:04"))
	}
	want := ""
	for _, account := range []string{"prod", "prod-eu"} {
		want += fmt.Sprintf(`%[1]s serverGroupManagers deployment shop storefront  1 2  08:00
%[1]s serverGroups replicaSet shop storefront-7d deployment storefront 1 2  08:00
%[1]s loadBalancers service shop storefront  0 0 ClusterIP 08:00
%[1]s instances pod shop storefront-7d-x replicaSet storefront-7d 0 1 Running 08:00
`, account)
	}
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	filtered, err := v.GetApplication(ctx,
		connect.NewRequest(&adminv1.GetApplicationRequest{Name: "storefront", Account: "prod"}))
	if err != nil || len(filtered.Msg.GetObjects()) != 4 {
		t.Errorf("filtered by account: %v %v", filtered, err)
	}
	// Clouddriver replaces the colon in IDs, and cuts off the name in the agent column.
	long := "eks:" + strings.Repeat("n", 120)
	d.SeedCache(t, long+"-a", appManifests("shipping")...)
	d.SeedCache(t, long+"-b", appManifests("returns")...)
	if got, want := list(&adminv1.ListApplicationsRequest{Account: long + "-a"}), "shipping["+long+"-a] "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	filtered, err = v.GetApplication(ctx,
		connect.NewRequest(&adminv1.GetApplicationRequest{Name: "shipping", Account: long + "-a"}))
	if err != nil || len(filtered.Msg.GetObjects()) != 4 {
		t.Errorf("filtered by an account with a colon: %v %v", filtered, err)
	}
	canceledCtx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := v.GetApplication(canceledCtx,
		connect.NewRequest(&adminv1.GetApplicationRequest{Name: "x"})); err == nil {
		t.Error("a failed query returned no error")
	}
}
