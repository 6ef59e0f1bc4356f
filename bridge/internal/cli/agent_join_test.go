package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestAgentJoin_WarnsIfAddressIsNotInCertificate(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	c.Agents.TLSNames = []string{"grpc.spinnaker.svc", "192.0.2.7"}
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	for address, warns := range map[string]bool{
		"bridges.example.com:9091":           true,
		"192.0.2.8:9091":                     true,
		"GRPC.spinnaker.svc:443":             false,
		"192.0.2.7:9091":                     false,
		"bridges.example.com:9091 --proxied": false, // The agent verifies the proxy's certificate.
	} {
		out, code := runCLI(t, "agent join --account prod --agent-address "+address)
		if code != 0 || !strings.Contains(out, "# --- Helm") ||
			strings.Contains(out, "FAIRLEAD_AGENTS_TLS_NAMES") != warns {
			t.Errorf("%s: exit code %d, want a warning: %t\n%s", address, code, warns, out)
		}
	}
}

func TestAgentJoin_SupportsRBACAndStructuredOutput(t *testing.T) {
	t.Parallel()
	useBridge(t, "test")
	const join = "agent join --account prod --agent-address bridge.invalid:9091 "
	expectOutput(t, join+"--rbac view -o json", 0, `"rbac": "view"`, `"token": "flt_`, "rbac.level=view")
	expectOutput(t, join+"--rbac admin -o yaml", 0, "rbac: admin", "name: Helm")
	expectOutput(t, join+"--rbac root", cmdutil.ExitUsage, "--rbac: ")
}

func TestAgentJoin_RejectsTTLThatWouldNeverExpire(t *testing.T) {
	t.Parallel()
	useBridge(t, "test")
	for _, ttl := range []string{"-1d", "500ms"} {
		expectOutput(t, "agent join --account prod --agent-address bridge.invalid:9091 --ttl="+ttl, cmdutil.ExitUsage,
			"--ttl: must be at least 1s")
	}
	expectOutput(t, "token list", 0, "No tokens found")
}

// runJoin runs "agent join" and returns standard output and standard error separately.
func runJoin(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	c := newRootCommand(newOptions(t))
	var out, errOut strings.Builder
	c.SetOut(&out)
	c.SetErr(&errOut)
	c.SetArgs(append([]string{"agent", "join", "--account", "prod", "--agent-address", "bridge.invalid:9091"}, args...))
	must.NoError(t, c.ExecuteContext(t.Context()))
	return out.String(), errOut.String()
}

func TestAgentJoin_ExportsOnlyYAMLAndWarnsOnStandardError(t *testing.T) {
	t.Parallel()
	useBridge(t, "test")
	stdout, stderr := runJoin(t, "--export")
	for document := range strings.SplitSeq(stdout, "\n---\n") {
		var resource struct{ Kind string }
		if err := yaml.Unmarshal([]byte(document), &resource); err != nil || resource.Kind == "" {
			t.Errorf("not a resource (%v):\n%s", err, document)
		}
	}
	for _, want := range []string{"warning: every Spinnaker user can deploy", "are not published", "Created token"} {
		if !strings.Contains(stderr, want) || strings.Contains(stdout, want) {
			t.Errorf("%q must be on standard error only:\n%s", want, stderr)
		}
	}
	if strings.Contains(stderr, "flt_") {
		t.Errorf("standard error has the token:\n%s", stderr)
	}
}

func TestAgentJoin_WarnsAboutUnusedTokensOfEarlierRuns(t *testing.T) {
	t.Parallel()
	useBridge(t, "test")
	join := func(args ...string) (tokenID, stderr string) {
		stdout, stderr := runJoin(t, append(args, "-o", "json")...)
		var result struct{ TokenID string }
		must.NoError(t, json.Unmarshal([]byte(stdout), &result))
		return result.TokenID, stderr
	}
	revoked, _ := join()
	expectOutput(t, "token revoke "+revoked, 0)
	join("--account", "staging")
	unused, stderr := join()
	if strings.Contains(stderr, "token revoke") {
		t.Errorf("warned although the account has no other valid token:\n%s", stderr)
	}
	if _, stderr = join(); !strings.Contains(stderr, "never used ("+unused+")") {
		t.Errorf("no warning about token %s alone:\n%s", unused, stderr)
	}
}

func TestAgentJoin_FlagsOverrideBridgeRegistry(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Migrated(t).DSN)
	c.Agents.Registry, c.Agents.ImagePullSecret = "registry.example.com/fairlead", "pull"
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	for _, test := range []struct{ flags, registry, secret string }{
		{"", "registry.example.com/fairlead", "pull"},
		{"--registry mirror.example.com --image-pull-secret mirror", "mirror.example.com", "mirror"},
	} {
		stdout, _ := runJoin(t, strings.Fields("-o json --labels env=prod --read dev,ops "+test.flags)...)
		var got struct {
			Image, ImagePullSecret, Manifest string
			Labels                           map[string]string
			Permissions                      map[string][]string
		}
		must.NoError(t, json.Unmarshal([]byte(stdout), &got))
		if got.Image != release.Current().ImageReference(test.registry, release.AgentImage) ||
			got.ImagePullSecret != test.secret ||
			!strings.Contains(got.Manifest, got.Image) || got.Labels["env"] != "prod" ||
			!slices.Equal(got.Permissions["READ"], []string{"dev", "ops"}) {
			t.Errorf("%q: got %+v", test.flags, got)
		}
	}
}

func TestAgentJoin_RejectsInvalidFlagsWithoutCreatingToken(t *testing.T) {
	t.Parallel()
	values := filepath.Join(t.TempDir(), "values.yaml")
	must.NoError(t, os.WriteFile(values, []byte("rbac: {level: view}"), 0o600))
	useBridge(t, "test")
	for flags, want := range map[string]string{
		"--export -o json":                 "--export cannot be combined with --output json",
		"--values=":                        "specify a file",
		"--values a --values b":            "merge them into one",
		"--values missing.yaml":            "--values: open missing.yaml",
		"--rbac deploy --values " + values: `"deploy" conflicts with rbac.level "view"`,
		"--write=":                         "--write: the value is empty",
		"--read dev,,ops":                  "--read: a role name is empty",
		"--labels prod":                    `--labels: invalid label "prod"`,
		"--labels b=1,a=1 --labels a=2":    `--labels: label "a" is set twice`,
		"--registry https://example.com":   "--registry: invalid registry",
	} {
		expectOutput(t, "agent join --account prod --agent-address bridge.invalid:9091 "+flags, cmdutil.ExitUsage, want)
	}
	for _, text := range []string{"rbac:\n  namespaces:\n", "rbac: {<<: {namespaces: ~}}", "rbac: {namespaces: []}"} {
		must.NoError(t, os.WriteFile(values, []byte(text), 0o600))
		expectOutput(t, "agent join --account prod --agent-address bridge.invalid:9091 --values "+values, cmdutil.ExitUsage,
			"rbac.namespaces is empty")
	}
	expectOutput(t, "token list", 0, "No tokens found")
}

func TestAgentJoin_BindsTokenOnlyWithEnrollmentWindow(t *testing.T) {
	t.Parallel()
	useBridge(t, "test")
	for flags, want := range map[string]string{"0": "at least 1s", "-1h": "at least 1s", "500ms": "at least 1s",
		"1h --ttl 1d": "--ttl: cannot be combined"} {
		expectOutput(t, "agent join --account prod --agent-address bridge.invalid:9091 --enroll-within="+flags,
			cmdutil.ExitUsage, want)
	}
	expectOutput(t, "token list", 0, "No tokens found")
	for flags, state := range map[string]string{"--export": "permanent", "--export --enroll-within 1d": "pending"} {
		stdout, stderr := runJoin(t, strings.Fields(flags)...)
		isPermanent := state == "permanent"
		if strings.Contains(stderr, "add --enroll-within 1h") != isPermanent ||
			strings.Contains(stdout, "fairlead-agent-prod-identity") == isPermanent {
			t.Errorf("%s:\n%s\n%s", flags, stderr, stdout)
		}
		expectOutput(t, "token list", 0, state)
	}
}
