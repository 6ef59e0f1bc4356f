package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// installArguments returns the start of an install command, on a machine without a kubeconfig.
func installArguments(t *testing.T) string {
	setEnv(t, "KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	return "install --registry registry.example.com/fairlead --output-dir " + filepath.Join(t.TempDir(), "out")
}

func TestInstall_ShowsDefaultsAndNextStepsWithoutAKubeconfig(t *testing.T) {
	t.Parallel()
	expectOutput(t, installArguments(t)+" --method halyard --namespace delivery --split-clouddriver", 0,
		"Did not read a cluster (no kubeconfig found", "Namespace delivery --namespace", "clouddriver-rw",
		"clouddriver_migrate@tcp(mysql:3306)/clouddriver assumed; override with --database-dsn",
		"Back up the encryption key", "kubectl apply -k", "hal deploy apply", "fairlead --bridge-namespace delivery status")
}

func TestInstall_PrintsJSON(t *testing.T) {
	t.Parallel()
	var result report.Report
	must.NoError(t, json.Unmarshal([]byte(expectOutput(t, installArguments(t)+" -o json", 0)), &result))
	if !slices.Contains(result.Files, "optional/uninstall.yml") || !result.Settings[0].IsDefault {
		t.Errorf("unexpected result: %+v", result)
	}
}

func TestInstall_RejectsInvalidFlags(t *testing.T) {
	t.Parallel()
	expectOutput(t, "install", cmdutil.ExitUsage, "--registry is required")
	expectOutput(t, "install --registry registry.example.com/fairlead", cmdutil.ExitUsage, "--output-dir is required")
	expectOutput(t, installArguments(t)+" --method helm", cmdutil.ExitUsage, `unknown method "helm"`)
	expectOutput(t, installArguments(t)+" --context missing", cmdutil.ExitUsage, `context "missing" not found`, "--offline")
}

func TestInstall_DoesNotAssumeDefaultsIfTheClusterIsUnreachable(t *testing.T) {
	t.Parallel()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must.NoError(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, `{"current-context": "c",
		"contexts": [{"name": "c", "context": {"cluster": "c"}}],
		"clusters": [{"name": "c", "cluster": {"server": %q}}]}`, stoppedServerURL(t)), 0o600))
	command := installArguments(t) + " --kubeconfig " + kubeconfig
	expectOutput(t, command, cmdutil.ExitUnreachable, `with context "c"`, "--offline")
	expectOutput(t, command+" --offline", 0, "Did not read a cluster (--offline)")
}

func TestInstall_SuggestsItsOwnContextFlag(t *testing.T) {
	t.Parallel()
	kubeconfig := writeTempFile(t, "kubeconfig", `{"contexts": [{"name": "c", "context": {"cluster": "c"}}]}`)
	command := installArguments(t)
	setEnv(t, "KUBECONFIG", kubeconfig)
	expectOutput(t, command+" --context missing", cmdutil.ExitUsage, "use --context to select one of: c")
	expectOutput(t, command, cmdutil.ExitUsage, "use --context to select one of: c")
}

func TestInstall_AcceptsAJDBCURL(t *testing.T) {
	t.Parallel()
	expectOutput(t, installArguments(t)+" --database-user cd --database-dsn jdbc:mariadb://db/cd?useSsl=true", 0,
		"cd@tcp(db:3306)/cd?tls=true", "--database-ca-file")
}
