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
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	"google.golang.org/protobuf/types/known/structpb"
)

// readingPlugin is one that reads what definitions refer to, as the bridge asks for it.
type readingPlugin struct {
	t       *testing.T
	b       *bridgetest.Bridge
	capture *clouddriverv1.Capture
}

// asked waits until the bridge asks for what it has not asked for before.
func (r *readingPlugin) asked(what string, now func(*clouddriverv1.Capture) bool) {
	r.t.Helper()
	plugin, secret := pluginOf(r.t, r.b)
	request := connect.NewRequest(&clouddriverv1.WatchAccountsRequest{})
	request.Header().Set("Authorization", "Bearer "+secret)
	ctx, cancel := context.WithTimeout(r.t.Context(), 30*time.Second)
	defer cancel()
	stream, err := plugin.WatchAccounts(ctx, request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()
	for stream.Receive() {
		if r.capture = stream.Msg().GetCapture(); now(r.capture) {
			return
		}
	}
	r.t.Fatalf("the bridge does not ask for %s: %v, %v", what, r.capture, stream.Err())
}

// tells reports credentials, and definitions of other accounts than stored ones.
func (r *readingPlugin) tells(credentials []*clouddriverv1.Credentials,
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
	plugin, secret := pluginOf(r.t, r.b)
	request := connect.NewRequest(m)
	request.Header().Set("Authorization", "Bearer "+secret)
	response, err := plugin.ReportAccounts(r.t.Context(), request)
	if err != nil {
		r.t.Fatal(err)
	}
	return response.Msg
}

func TestWhatOnlyClouddriverCanReadIsTakenAndFollowed(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	stored := newStorage(t, d)
	stored.put("take-secret", `{"name":"take-secret","type":"kubernetes","kubeconfigContents":"encrypted:s3!r:us!f:k"}`, 1)
	cfg := bridgetest.NewConfig(t, d.DSN)
	scan := &cfg.Accounts.Dynamic.Scan
	scan.Stored, scan.Configured, scan.Interval = []string{"take-*"}, []string{"own-*"}, time.Second
	b := bridgetest.Run(t, cfg)
	b.WaitForReady()
	r := &readingPlugin{t: t, b: b}
	r.asked("the stored account's credentials", func(c *clouddriverv1.Capture) bool {
		return slices.Equal(c.GetReferring(), []string{"take-secret"})
	})
	secret := &clouddriverv1.Credentials{Account: "take-secret", Kubeconfig: []byte(inline)}
	filed := &clouddriverv1.Credentials{Account: "own-file",
		Kubeconfig: []byte(strings.ReplaceAll(inline, `"token":"`, `"tokenFile":"/run/`))}
	own := map[string]any{"name": "own-file", "kubeconfigFile": "/etc/k"}
	missing := r.tells([]*clouddriverv1.Credentials{secret, filed}, own).GetMissing()
	if len(missing) != 1 || missing[0].GetAccount() != "own-file" || len(missing[0].GetPaths()) != 1 {
		t.Fatalf("files that are asked for: %v", missing)
	}
	filed.Files = map[string][]byte{missing[0].GetPaths()[0]: []byte("of-a-file")}
	if again := r.tells([]*clouddriverv1.Credentials{secret, filed}, own).GetMissing(); len(again) > 0 {
		t.Errorf("asked again for %v", again)
	}
	revision := func(name string) string {
		return strings.Join(d.QueryStrings(t, `SELECT CAST(revision AS CHAR) FROM fairlead_dynamic WHERE name = '`+name+`'`), "")
	}
	for _, name := range []string{"take-secret", "own-file"} {
		b.WaitFor(name+" is imported", func() bool { return revision(name) != "" })
	}
	if n := d.Count(t, "fairlead_dynamic", "sealed LIKE '%of-a-file%' OR definition LIKE '%of-a-file%'"); n != 0 {
		t.Error("a credential is in plaintext in our tables")
	}
	before := revision("take-secret")
	secret.Kubeconfig = []byte(strings.ReplaceAll(inline, `"token":"`, `"token":"another-`))
	r.tells([]*clouddriverv1.Credentials{secret, filed}, own)
	b.WaitFor("the changed secret is synced", func() bool { return revision("take-secret") != before })
	secret.Problem = "the vault is sealed"
	r.tells([]*clouddriverv1.Credentials{secret, filed}, own)
	b.WaitFor("the read error is reported", func() bool {
		_, said := b.Get("/v1/accounts")
		return strings.Contains(said, "the vault is sealed")
	})
	if revision("take-secret") == "" {
		t.Error("the account was removed while Vault was unavailable")
	}
}

func TestACopyOfAnAccountWithAFileFollowsTheFileAndOutlivesItsOriginal(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	stored := newStorage(t, d)
	stored.put("kept", `{"name":"kept","type":"kubernetes","kubeconfigFile":"encryptedFile:s3!r:us!f:k"}`, 1)
	b := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
	b.WaitForReady()
	b.WaitFor("the accounts are loaded", func() bool { code, _ := b.Get("/v1/accounts"); return code == http.StatusOK })
	own := map[string]any{"name": "own", "kubeconfigFile": "configserver:k"}
	read := func(kubeconfig string) []*clouddriverv1.Credentials {
		return []*clouddriverv1.Credentials{{Account: "kept", Kubeconfig: []byte(kubeconfig)},
			{Account: "own", Kubeconfig: []byte(kubeconfig)}}
	}
	b.StartFakePluginWithCredentials(read(inline), own)
	// The plugin connects meanwhile.
	b.WaitFor("a configured account is copied", func() bool {
		code, _ := b.Do(http.MethodPost, "/armory/accounts", `[{"name":"own"}]`)
		return code == http.StatusAccepted
	})
	if code, said := b.Do(http.MethodPost, "/armory/accounts", `[{"name":"kept"}]`); code != http.StatusAccepted {
		t.Fatal(code, said)
	}
	before := d.QueryStrings(t, `SELECT CAST(MAX(revision) AS CHAR) FROM fairlead_dynamic`)[0]
	r := &readingPlugin{t: t, b: b}
	r.tells(read(strings.ReplaceAll(inline, `"token":"`, `"token":"another-`)), own)
	b.WaitFor("both accounts are synced", func() bool {
		return d.Count(t, "fairlead_dynamic", "revision > ?", before) == 2
	})

	stored.remove("kept")
	noticed(t, b, "kept")
	if d.Count(t, "fairlead_dynamic", "name = 'kept' AND state = 'INACTIVE'") != 1 {
		t.Error("the copy was deleted with its original")
	}
}
