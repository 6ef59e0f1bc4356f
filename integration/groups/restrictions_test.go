package groups

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	restrictedGroup  = "tenants"
	restrictedPrefix = "tenant-"
)

// addRestrictedAccount adds a member of restrictedGroup to an agent's configuration. The members differ, and only the
// namespace "team" is allowed by all of them.
func addRestrictedAccount(config map[string]any) {
	settings := config["kubernetes"].(map[string]any)
	accounts := settings["accounts"].([]any)
	account := maps.Clone(accounts[0].(map[string]any))
	name := account["name"].(string)
	account["name"] = restrictedPrefix + name
	switch name {
	case "demo":
		account["namespaces"] = []any{"team", "staging"}
	case "demo-2":
		account["omitNamespaces"] = []any{"staging"}
	default:
		account["omitKinds"] = []any{"Secret"}
	}
	settings["accounts"] = append(accounts, account)
}

// waitForRestrictedGroup waits until the bridge has all members and Clouddriver has the resulting definition.
func (s *fixture) waitForRestrictedGroup(ctx context.Context, t *testing.T) {
	t.Helper()
	admin, err := s.env.Bridges[0].AdminClient()
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		response, err := admin.ListGroups(ctx, connect.NewRequest(&adminv1.ListGroupsRequest{}))
		if err != nil {
			return err
		}
		var members []string
		for _, g := range response.Msg.GetGroups() {
			for _, wave := range g.GetWaves() {
				if g.GetName() == restrictedGroup {
					members = append(members, wave.GetAccounts()...)
				}
			}
		}
		if len(members) != len(s.clusters) {
			return fmt.Errorf("group members are %v, want %d", members, len(s.clusters))
		}
		var definition struct{ Namespaces []string }
		if err := s.REST.Get(ctx, "/credentials/"+restrictedGroup, &definition); err != nil {
			return err
		}
		if !slices.Equal(definition.Namespaces, []string{"team"}) {
			return fmt.Errorf("group namespaces in Clouddriver are %v, want [team]", definition.Namespaces)
		}
		return nil
	}))
}

func (s *fixture) testRestrictions(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	for _, kube := range s.clusters {
		for _, namespace := range []string{"team", "staging"} {
			must.NoError(t, (&scenario.Application{Kube: kube, Namespace: namespace}).EnsureNamespace(ctx))
		}
	}
	s.waitForRestrictedGroup(ctx, t)
	tenant := &scenario.Application{REST: s.REST, Account: restrictedGroup, App: "tenant"}
	for _, c := range []struct{ kind, namespace, wantError string }{
		{"ConfigMap", "kube-system", "wrongNamespace"},
		{"ConfigMap", "staging", "wrongNamespace"},
		{"Secret", "team", ""}, // omitKinds limits only caching.
		{"ConfigMap", "team", ""},
	} {
		t.Run(c.kind+" in "+c.namespace, func(t *testing.T) {
			_, err := tenant.Deploy(ctx, map[string]any{
				"apiVersion": "v1",
				"kind":       c.kind,
				"metadata": map[string]any{
					"name":        "probe",
					"namespace":   c.namespace,
					"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"},
				},
			})
			allowed := c.wantError == ""
			if allowed {
				must.NoError(t, err)
			} else if err == nil || !strings.Contains(err.Error(), c.wantError) {
				t.Errorf("deploy error = %v, want %q", err, c.wantError)
			}
			for i, kube := range s.clusters {
				if exists := probeExists(ctx, t, kube, c.kind, c.namespace); exists != allowed {
					t.Errorf("resource exists in cluster %d: %t, want %t", i, exists, allowed)
				}
			}
		})
	}
}

// probeExists reports whether a cluster has the ConfigMap or Secret named "probe".
func probeExists(ctx context.Context, t *testing.T, kube kubernetes.Interface, kind, namespace string) bool {
	t.Helper()
	var err error
	if kind == "Secret" {
		_, err = kube.CoreV1().Secrets(namespace).Get(ctx, "probe", metav1.GetOptions{})
	} else {
		_, err = kube.CoreV1().ConfigMaps(namespace).Get(ctx, "probe", metav1.GetOptions{})
	}
	if apierrors.IsNotFound(err) {
		return false
	}
	must.NoError(t, err)
	return true
}
