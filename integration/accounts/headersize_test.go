package accounts

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// longGroupCount groups with names of 63 characters exceed the default header limit of 8 KB.
const longGroupCount = 130

func longGroups() (groups []any) {
	for n := range longGroupCount {
		groups = append(groups, map[string]any{"name": fmt.Sprintf("group-%057d", n), "accounts": []string{"demo"}})
	}
	return groups
}

// installHeaderLimit gives a service the shipped profile that raises the header limit, and restarts the service.
func installHeaderLimit(t *testing.T, env *testenv.Env, service string) {
	t.Helper()
	profile, err := os.ReadFile("../../halyard/spinnaker-local.yml")
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(filepath.Join(env.Dir(), service, "config", "spinnaker-local.yml"), profile, 0o600))
	must.NoError(t, env.Restart(t.Context(), service, 0, true))
}

// awaitHeaderFinding waits until the doctor reports the header size at a level, with all the texts.
func awaitHeaderFinding(t *testing.T, env *testenv.Env, level string, texts ...string) {
	t.Helper()
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(must.Context(t, 3*time.Minute), func(ctx context.Context) error {
		response, err := admin.Diagnose(ctx, connect.NewRequest(&adminv1.DiagnoseRequest{}))
		if err != nil {
			return err
		}
		for _, finding := range response.Msg.GetFindings() {
			if finding.GetCheck() != "clouddriver-header-size" {
				continue
			}
			isMissing := func(text string) bool { return !strings.Contains(finding.GetText(), text) }
			if finding.GetLevel() != level || slices.ContainsFunc(texts, isMissing) {
				return fmt.Errorf("got %v, want level %s with %q", finding, level, texts)
			}
			return nil
		}
		return errors.New("the doctor has no header check")
	}))
}

func requireStatus(t *testing.T, err error, want int) {
	t.Helper()
	var status *testenv.StatusError
	if !errors.As(err, &status) || status.Code != want {
		t.Fatalf("got %v, want HTTP %d", err, want)
	}
}

func TestClouddriver_WithManyAccounts(t *testing.T) {
	t.Parallel()
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			env := testenv.UpForTest(t, testenv.Options{
				Clouddriver: version, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
				Configure: func(config map[string]any) {
					kubernetes := config["kubernetes"].(map[string]any)
					kubernetes["loadNamespacesInAccount"], kubernetes["verifyAccountHealth"] = false, false
					kubernetes["accounts"] = []any{map[string]any{
						"name": "built-in", "serviceAccount": true, "kubectlExecutable": "/bin/false",
						"namespaces": []string{"default"}, "cacheThreads": 0, "checkPermissionsOnStartup": false,
					}}
				},
				ConfigureBridge: func(config map[string]any) {
					config["accounts"] = map[string]any{"groups": longGroups()}
				},
			})
			t.Run("lists namespaces without verifying accounts", func(t *testing.T) {
				must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(ctx context.Context) error {
					var account struct{ Namespaces []string }
					err := env.REST().Get(ctx, "/credentials/demo", &account)
					if err == nil && !slices.Contains(account.Namespaces, "default") {
						err = fmt.Errorf("account demo has the namespaces %v", account.Namespaces)
					}
					return err
				}))
			})
			t.Run("doctor agrees with the header limit", func(t *testing.T) {
				count := fmt.Sprintf("for %d accounts", longGroupCount+2)
				awaitHeaderFinding(t, env, "fault", count, "limit is 8192 bytes")
				names, err := env.REST().Accounts(t.Context())
				must.NoError(t, err)
				client := env.REST()
				client.Header = http.Header{"X-Spinnaker-Accounts": {strings.Join(names, ",")}}
				requireStatus(t, client.Get(t.Context(), "/applications", nil), http.StatusBadRequest)

				installHeaderLimit(t, env, "clouddriver")
				awaitHeaderFinding(t, env, "ok", count, "limit is 262144 bytes")
				client.Header.Set("X-Spinnaker-Accounts", strings.Repeat("a", 255<<10))
				must.NoError(t, client.Get(t.Context(), "/applications", nil))
				client.Header.Set("X-Spinnaker-Accounts", strings.Repeat("a", 256<<10))
				requireStatus(t, client.Get(t.Context(), "/applications", nil), http.StatusBadRequest)
			})
		})
	}
}
