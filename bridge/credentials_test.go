package bridge_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"google.golang.org/protobuf/types/known/structpb"
)

// credentialsPlugin is a fake plugin that reports referenced credentials when the bridge requests them.
type credentialsPlugin struct {
	t       *testing.T
	b       *bridgetest.Bridge
	capture *clouddriverv1.Capture
}

// waitForCapture waits until the bridge sends a capture request that matches.
func (r *credentialsPlugin) waitForCapture(what string, matches func(*clouddriverv1.Capture) bool) {
	r.t.Helper()
	plugin := r.b.PluginClient()
	request := connect.NewRequest(&clouddriverv1.WatchAccountsRequest{})
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	stream, err := plugin.WatchAccounts(ctx, request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		if r.capture = stream.Msg().GetCapture(); matches(r.capture) {
			return
		}
	}
	r.t.Fatalf("the bridge does not ask for %s: %v, %v", what, r.capture, stream.Err())
}

// report sends credentials and the definitions of configured accounts to the bridge.
func (r *credentialsPlugin) report(credentials []*clouddriverv1.Credentials,
	definitions ...map[string]any) *clouddriverv1.ReportAccountsResponse {
	r.t.Helper()
	m := &clouddriverv1.ReportAccountsRequest{Credentials: credentials, Survey: r.capture.GetSurvey()}
	for _, definition := range definitions {
		account, err := structpb.NewStruct(definition)
		if err != nil {
			r.t.Fatal(err)
		}
		m.Accounts = append(m.Accounts, account)
	}
	plugin := r.b.PluginClient()
	request := connect.NewRequest(m)
	response, err := plugin.ReportAccounts(r.t.Context(), request)
	if err != nil {
		r.t.Fatal(err)
	}
	return response.Msg
}

func TestScan_ImportsAndSyncsCredentialsFromPlugin(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	stored.put("take-secret", `{"name":"take-secret","type":"kubernetes","kubeconfigContents":"encrypted:s3!r:us!f:k"}`, 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	scan := &cfg.Accounts.Dynamic.Scan
	scan.Stored, scan.Configured, scan.Interval = []string{"take-*"}, []string{"own-*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	r := &credentialsPlugin{t: t, b: b}
	r.waitForCapture("the stored account's credentials", func(c *clouddriverv1.Capture) bool {
		return slices.Equal(c.GetReferring(), []string{"take-secret"})
	})
	secret := &clouddriverv1.Credentials{Account: "take-secret", Kubeconfig: []byte(inlineKubeconfig)}
	fileCredentials := &clouddriverv1.Credentials{Account: "own-file",
		Kubeconfig: []byte(strings.ReplaceAll(inlineKubeconfig, `"token":"`, `"tokenFile":"/run/`))}
	configured := map[string]any{"name": "own-file", "kubeconfigFile": "/etc/k"}
	missing := r.report([]*clouddriverv1.Credentials{secret, fileCredentials}, configured).GetMissing()
	if len(missing) != 1 || missing[0].GetAccount() != "own-file" || len(missing[0].GetPaths()) != 1 {
		t.Fatalf("files that are asked for: %v", missing)
	}
	fileCredentials.Files = map[string][]byte{missing[0].GetPaths()[0]: []byte("of-a-file")}
	if stillMissing := r.report([]*clouddriverv1.Credentials{secret, fileCredentials}, configured).
		GetMissing(); len(stillMissing) > 0 {
		t.Errorf("asked again for %v", stillMissing)
	}
	revision := func(name string) string {
		return strings.Join(d.QueryStrings(t, `SELECT CAST(revision AS CHAR) FROM fairlead_dynamic WHERE name = '`+name+`'`), "")
	}
	for _, name := range []string{"take-secret", "own-file"} {
		b.WaitFor(name+" is imported", func() bool { return revision(name) != "" })
	}
	if n := d.CountRows(t, "fairlead_dynamic", "sealed LIKE '%of-a-file%' OR definition LIKE '%of-a-file%'"); n != 0 {
		t.Error("a credential is in plaintext in our tables")
	}
	before := revision("take-secret")
	secret.Kubeconfig = []byte(strings.ReplaceAll(inlineKubeconfig, `"token":"`, `"token":"another-`))
	r.report([]*clouddriverv1.Credentials{secret, fileCredentials}, configured)
	b.WaitFor("the changed secret is synced", func() bool { return revision("take-secret") != before })
	secret.Problem = "the vault is sealed"
	r.report([]*clouddriverv1.Credentials{secret, fileCredentials}, configured)
	b.WaitFor("the read error is reported", func() bool {
		_, body := b.Get("/v1/accounts")
		return strings.Contains(body, "the vault is sealed")
	})
	if revision("take-secret") == "" {
		t.Error("the account was removed while Vault was unavailable")
	}
}

func TestCopiedAccount_SyncsFileAndOutlivesOriginal(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	stored := newAccountStorage(t, d)
	stored.put("kept", `{"name":"kept","type":"kubernetes","kubeconfigFile":"encryptedFile:s3!r:us!f:k"}`, 1)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	configured := map[string]any{"name": "own", "kubeconfigFile": "configserver:k"}
	credentials := func(kubeconfig string) []*clouddriverv1.Credentials {
		return []*clouddriverv1.Credentials{{Account: "kept", Kubeconfig: []byte(kubeconfig)},
			{Account: "own", Kubeconfig: []byte(kubeconfig)}}
	}
	b.StartFakePluginWithCredentials(credentials(inlineKubeconfig), configured)
	// Retry until the plugin has connected.
	b.WaitFor("a configured account is copied", func() bool {
		code, _ := b.Do(http.MethodPost, "/armory/accounts", `[{"name":"own"}]`)
		return code == http.StatusAccepted
	})
	if code, body := b.Do(http.MethodPost, "/armory/accounts", `[{"name":"kept"}]`); code != http.StatusAccepted {
		t.Fatal(code, body)
	}
	before := d.QueryStrings(t, `SELECT CAST(MAX(revision) AS CHAR) FROM fairlead_dynamic`)[0]
	r := &credentialsPlugin{t: t, b: b}
	r.report(credentials(strings.ReplaceAll(inlineKubeconfig, `"token":"`, `"token":"another-`)), configured)
	b.WaitFor("both accounts are synced", func() bool {
		return d.CountRows(t, "fairlead_dynamic", "revision > ?", before) == 2
	})

	stored.remove("kept")
	notifyAccountChanged(t, b, "kept")
	if d.CountRows(t, "fairlead_dynamic", "name = 'kept' AND state = 'INACTIVE'") != 1 {
		t.Error("the copy was deleted with its original")
	}
}
