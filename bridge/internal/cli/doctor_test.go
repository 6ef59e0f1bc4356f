package cli

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"maps"
	"math/big"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/go-sql-driver/mysql"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/fairlead/fairlead/bridge/internal/admin/accounthealth"
	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/unreachable"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// doctorCase is a misconfiguration and the finding that it must cause.
type doctorCase struct {
	name string
	// setup creates the problem and returns the arguments for "fairlead doctor".
	setup func(t *testing.T, d *storetest.DB) string
	// check is the name of the expected finding; text and fix are substrings of it.
	check, text, fix string
}

// bridgeConfigFlag writes a bridge configuration and returns the --config flag for it.
func bridgeConfigFlag(t *testing.T, dsn string, extraLines ...string) string {
	t.Helper()
	dir := t.TempDir()
	key := filepath.Join(dir, "key")
	if err := identity.CreateKeyFile(key); err != nil {
		t.Fatal(err)
	}
	return "--config " +
		writeTempFile(t, "bridge.yml",
			fmt.Sprintf("keyFile: %s\ndatabase: {dsn: %q}\nplugin: {secretFile: %s/secret}\nadmin: {tokenFile: %[3]s/token}\n%s\n", key, dsn, dir, strings.Join(extraLines, "\n")))
}

func writeTempFile(t *testing.T, name, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// modifyDSN returns dsn with change applied.
func modifyDSN(t *testing.T, dsn string, change func(*mysql.Config)) string {
	t.Helper()
	c, err := mysql.ParseDSN(dsn)
	if err != nil {
		t.Fatal(err)
	}
	change(c)
	return c.FormatDSN()
}

// limitedUserDSN creates a database user with the given privileges and returns its DSN.
func limitedUserDSN(t *testing.T, d *storetest.DB, privileges string) string {
	t.Helper()
	name := strings.ToLower("u" + rand.Text()[:10])
	d.Exec(t, fmt.Sprintf("CREATE USER %s@'127.0.0.1' IDENTIFIED BY 'limited-password'", name))
	d.Exec(t, fmt.Sprintf("GRANT %s ON %s.* TO %s@'127.0.0.1'", privileges, d.Name, name))
	t.Cleanup(func() { d.Exec(t, fmt.Sprintf("DROP USER %s@'127.0.0.1'", name)) })
	return modifyDSN(t, d.DSN, func(c *mysql.Config) { c.User, c.Passwd = name, "limited-password" })
}

// writeCertificate writes a self-signed certificate that expires at notAfter, and its key.
func writeCertificate(t *testing.T, notAfter time.Time) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "bridge"},
		DNSNames: []string{"bridge"}, NotBefore: notAfter.Add(-48 * time.Hour), NotAfter: notAfter}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return writeTempFile(t, "tls.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))),
		writeTempFile(t, "tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})))
}

const validProfile = `
sql: {enabled: true, cache: {enabled: true}}
redis: {enabled: true, cache: {enabled: false}}
spinnaker: {extensibility: {plugins: {Fairlead.Bridge: {enabled: true}}}}
`

// profileFlags returns the --profile flags for a valid profile and a second profile with overrides.
func profileFlags(t *testing.T, overrides string) string {
	return "--profile " + writeTempFile(t, "clouddriver.yml", validProfile) + " --profile " + writeTempFile(t,
		"clouddriver-local.yml", overrides)
}

func TestDoctor_DiagnosesOffline(t *testing.T) {
	t.Parallel()
	server := storetest.StartMySQL(t)
	closed := unreachable.Address(t)
	var transcripts transcripts
	for _, c := range []doctorCase{
		{"unknown key", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN, "cash: {}")
		}, "configuration", "cash: unknown setting; did you mean cache?", "fairlead-bridge config keys"},
		{"database is down", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, modifyDSN(t, d.DSN, func(c *mysql.Config) { c.Addr = closed }))
		}, "database-reachable", "the database " + closed + "/", "network policy"},
		{"wrong password", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, modifyDSN(t, limitedUserDSN(t, d, "ALL"), func(c *mysql.Config) {
				c.Passwd = "wrong"
			}))
		}, "database-reachable", "denied access to the bridge", "compare the user in database.dsn and the password"},
		{"no password file", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + encodeEdit(t, "database: {", "database: {passwordFile: /absent, ")
		}, "database-password", "database.passwordFile: open /absent", "mount the Secret"},
		{"no CA file", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + encodeEdit(t, "database: {", "database: {caFile: /absent, ")
		}, "database-ca", "stat /absent", "mount the database's CA bundle, in PEM format, at the path in database.caFile"},
		{"reader's address", func(t *testing.T, d *storetest.DB) string {
			d.Exec(t, "SET GLOBAL read_only = ON")
			t.Cleanup(func() { d.Exec(t, "SET GLOBAL read_only = OFF") })
			return bridgeConfigFlag(t, d.RestrictedDSN(t))
		}, "database-writable", "is read-only, like a replica or a reader endpoint",
			"set database.dsn to the writer endpoint"},
		{"rights", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, limitedUserDSN(t, d, "SELECT, INSERT, UPDATE, CREATE, DROP"))
		}, "database-rights", "is missing privileges on", "GRANT ALTER, INDEX, DELETE ON"},
		{"no templates", func(t *testing.T, d *storetest.DB) string {
			d.Exec(t, "DROP TABLE cats_v1_rel_template")
			return bridgeConfigFlag(t, d.DSN)
		}, "database-templates", "template tables are missing from",
			"start Clouddriver once with sql.enabled, sql.cache.enabled"},
		{"small packets", func(t *testing.T, d *storetest.DB) string {
			d.Exec(t, "SET GLOBAL max_allowed_packet = 1048576")
			t.Cleanup(func() { d.Exec(t, "SET GLOBAL max_allowed_packet = 16777216") })
			return bridgeConfigFlag(t, d.DSN)
		}, "database-packet", "the database's max_allowed_packet is 1048576",
			"set max_allowed_packet to at least 4194304"},
		{"another namespace", func(t *testing.T, d *storetest.DB) string {
			d.Exec(t, "CREATE TABLE cats_v1_blue_applications LIKE cats_v1_resource_template")
			return bridgeConfigFlag(t, d.DSN, "cache: {tableNamespace: green}")
		}, "database-namespace", `cache.tableNamespace is "green", but Clouddriver's tables in`,
			"the value of Clouddriver's sql.table-namespace"},
		{"newer tables", func(t *testing.T, d *storetest.DB) string {
			_ = d.Open(t)
			d.Exec(t, "INSERT INTO fairlead_schema (version_id, is_applied) VALUES (99999, TRUE)")
			return bridgeConfigFlag(t, d.DSN)
		}, "database-newer", "to schema version 99999, which this bridge does not recognize", "upgrade this bridge"},
		{"old plugin writes", func(t *testing.T, d *storetest.DB) string {
			d.Exec(t, "CREATE TABLE kubesvc_accounts (name varchar(90))")
			d.Exec(t, "INSERT INTO kubesvc_accounts VALUES ('prod')")
			return bridgeConfigFlag(t, d.DSN)
		}, "old-plugin-tables", "the Armory Scale Agent plugin is still writing to", "disable the Armory.Kubesvc plugin"},
		{"clock", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, modifyDSN(t, d.DSN, func(c *mysql.Config) {
				c.Params = map[string]string{"timestamp": fmt.Sprint(time.Now().Add(-time.Hour).Unix())}
			}))
		}, "clock", "behind this host's", "run NTP or chrony"},
		{"expired certificate", func(t *testing.T, d *storetest.DB) string {
			cert, key := writeCertificate(t, time.Now().Add(-time.Hour))
			return bridgeConfigFlag(t, d.DSN, fmt.Sprintf("agents: {tls: {certFile: %s, keyFile: %s}}", cert, key))
		}, "certificate", "expired at", "replace the certificate and key files"},
		{"key of another certificate", func(t *testing.T, d *storetest.DB) string {
			cert, _ := writeCertificate(t, time.Now().Add(time.Hour))
			_, key := writeCertificate(t, time.Now().Add(time.Hour))
			return bridgeConfigFlag(t, d.DSN, fmt.Sprintf("agents: {tls: {certFile: %s, keyFile: %s}}", cert, key))
		}, "certificate", "cannot be used", "readable by the bridge's user"},
		{"another key file", func(t *testing.T, d *storetest.DB) string {
			file := filepath.Join(t.TempDir(), "key")
			if err := identity.CreateKeyFile(file); err != nil {
				t.Fatal(err)
			}
			key, err := identity.ReadKeyring(file)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := identity.LoadOrCreateAuthority(t.Context(), d.Open(t), key); err != nil {
				t.Fatal(err)
			}
			return bridgeConfigFlag(t, d.DSN)
		}, "key-file", "cannot decrypt the secrets in database", "docs/reference/recovery.md#lost-encryption-key"},

		{"no SQL cache", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t, "sql.cache.enabled: false")
		}, "clouddriver-cache", "Clouddriver does not use the SQL cache",
			"--cache-mode polling), or in Clouddriver, set sql.enabled"},
		{"Redis cache", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " --profile " + writeTempFile(t, "clouddriver.yml",
				strings.Replace(validProfile, "redis:", "other:", 1))
		}, "clouddriver-cache", "both the Redis cache and the SQL cache are enabled", "set redis.cache.enabled: false"},
		{"old plugin is on", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t,
				"spinnaker.extensibility.plugins: {Armory.Kubesvc: {enabled: true}}")
		}, "clouddriver-old-plugin", "the Armory Scale Agent plugin is still enabled", "set this setting to false"},
		{"plugin is off", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t,
				"spinnaker.extensibility.plugins.Fairlead.Bridge.enabled: false")
		}, "clouddriver-plugin", "Clouddriver does not load the plugin", "add the snippet"},
		{"no account storage", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t,
				"kubesvc: {dynamicAccounts: {scan: CLOUDDRIVER}}\naccount.storage.enabled: false")
		}, "clouddriver-account-storage", "there are no accounts to scan",
			"account.storage.kubernetes.enabled to true"},
		{"no account storage although the bridge scans stored accounts", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN, `accounts: {dynamic: {scan: {stored: ["prod-*"]}}}`) + " " + profileFlags(t,
				"account: {storage: {enabled: true, kubernetes: {enabled: false}}}")
		}, "clouddriver-account-storage", "the bridge sets accounts.dynamic.scan.stored",
			"account.storage.kubernetes.enabled to true"},
		{"retries", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t,
				"kubernetes: {job-executor: {retries: {enabled: true, retryable-error-messages: [TLS handshake timeout, no result from account]}}}")
		}, "clouddriver-retries", `retries commands whose error contains "no result from account"`,
			"docs/reference/operations.md#at-most-once"},
		{"Fiat that hears of nothing", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t, "services: {fiat: {enabled: true, baseUrl: 'http://spin-fiat:7003'}}")
		}, "clouddriver-fiat", "the bridge does not notify Fiat of new accounts", "set the bridge's fiat.url"},
		{"two namespaces", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t, "sql: {tableNamespace: blue}")
		}, "clouddriver-table-namespace", `sql.table-namespace in`, "set both to the same value"},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := server.NewDatabase(t)
			d.Exec(t, "CREATE TABLE cats_v1_applications LIKE cats_v1_resource_template")
			if c.name == "another namespace" {
				d.Exec(t, "DROP TABLE cats_v1_applications")
			}
			args := c.setup(t, d)
			if strings.Contains(args, editMarker) {
				args = applyEdit(t, args)
			}
			out, code := runCLI(t, "doctor "+args)
			want := cmdutil.ExitCheckFailed
			if strings.Contains(out, "0 errors") {
				want = 0 // Warnings do not fail the command.
			}
			if code != want || !strings.Contains(out, c.check) || !strings.Contains(out, c.text) ||
				!strings.Contains(out, c.fix) {
				t.Errorf("exit code %d\n%s\nwant %q of %s, and %q", code, out, c.text, c.check, c.fix)
			}
			if n := strings.Count(out, "\nwhy "); n != 1 {
				t.Errorf("got %d findings, want 1:\n%s", n, out)
			}
			warns := c.check == "database-packet" || c.check == "database-newer" || c.check == "clouddriver-fiat"
			if !warns && code != cmdutil.ExitCheckFailed {
				t.Errorf("exit code %d\n%s", code, out)
			}
			transcripts.add(c.name, args, out, code)
		})
	}
	transcripts.compare(t, "bridges that do not start")
	t.Run("nothing is wrong", func(t *testing.T) {
		d := server.NewDatabase(t)
		d.Exec(t, "CREATE TABLE cats_v1_applications LIKE cats_v1_resource_template")
		out, code := runCLI(t, "doctor --all "+bridgeConfigFlag(t, d.RestrictedDSN(t))+" "+profileFlags(t, ""))
		if code != 0 || strings.Contains(out, "warning ") ||
			!strings.Contains(out, "the database user has the required privileges") {
			t.Errorf("%d\n%s", code, out)
		}
		if n := d.CountRows(t, "information_schema.tables",
			"table_schema = DATABASE() AND table_name LIKE 'fairlead%'"); n != 0 {
			t.Errorf("doctor left %d tables behind", n)
		}
	})
}

// editMarker separates the arguments from an edit to the configuration file, which applyEdit performs.
const editMarker = " replace="

func encodeEdit(_ *testing.T, from, to string) string {
	return editMarker + strings.ReplaceAll(from, " ", "_") + "=" + strings.ReplaceAll(to, " ", "_")
}

func applyEdit(t *testing.T, args string) string {
	t.Helper()
	args, edit, _ := strings.Cut(args, editMarker)
	from, to, _ := strings.Cut(edit, "=")
	file := strings.TrimPrefix(args, "--config ")
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	changed := strings.ReplaceAll(string(content), strings.ReplaceAll(from, "_", " "), strings.ReplaceAll(to, "_", " "))
	if err := os.WriteFile(file, []byte(changed), 0o600); err != nil {
		t.Fatal(err)
	}
	return args
}

func TestDoctor_DiagnosesRunningBridge(t *testing.T) {
	t.Parallel()
	d := storetest.Start(t).NewDatabase(t)
	c := bridgetest.NewConfig(t, d.DSN)
	c.Agents.Advertise = c.Agents.Address
	b := bridgetest.RunVersion(t, c, "v0.9.0")
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	var transcripts transcripts
	expectDoctor := func(args string, code int, wants ...string) {
		t.Helper()
		out, got := runCLI(t, "doctor "+args)
		if got != code {
			t.Errorf("exit code %d, want %d\n%s", got, code, out)
		}
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Errorf("doctor %s: no %q in\n%s", args, want, out)
			}
		}
		if code == cmdutil.ExitCheckFailed {
			transcripts.add(wants[0], args, out, got)
		}
	}
	b.WaitFor("the bridge listens for agents", func() bool {
		out, _ := runCLI(t, "doctor")
		return !strings.Contains(out, "agents-reach")
	})
	expectDoctor("", 0, "plugin-loaded", "has not connected yet", "Fairlead.Bridge.enabled", "wait for the agent")
	closed := unreachable.Address(t)
	expectDoctor("--agent-address "+closed, cmdutil.ExitCheckFailed, "agents-reach",
		"the agent endpoint "+closed+" is unreachable from this host", "publishNotReadyAddresses")
	expectDoctor("--agent-address "+c.Admin.Address, cmdutil.ExitCheckFailed, "did not complete a TLS handshake as a bridge",
		"not the admin or metrics port")
	other := httptest.NewUnstartedServer(http.NotFoundHandler())
	other.EnableHTTP2 = true
	other.StartTLS()
	defer other.Close()
	expectDoctor("--agent-address "+other.Listener.Addr().String(), cmdutil.ExitCheckFailed, "not signed by this bridge's CA",
		"another installation's bridge")

	// Simulate calls from plugins of other versions.
	secret, err := os.ReadFile(c.Plugin.SecretFile)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	call := func(version string) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost,
			"http://"+c.Plugin.Address+"/fairlead.clouddriver.v1.ClouddriverService/GetStatus", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set("User-Agent", "fairlead-plugin/"+version)
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(secret)))
		response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
	}
	call("0.7.3")
	expectDoctor("", cmdutil.ExitCheckFailed, "plugin-version", "the plugin version 0.7.3 does not match the bridge version v0.9.0",
		"install the plugin version that matches the bridge")
	call("0.9.0-dev.20260102150405-g0123456789ab")
	b.WaitFor("the doctor warns about the development build", func() bool {
		out, _ := runCLI(t, "doctor")
		return strings.Contains(out, "and the bridge (v0.9.0) are different builds")
	})
	call("0.9.1+0123456789ab")
	expectDoctor("--all", 0, "the plugin and bridge versions match")
	b.ConnectAgent(bridgetest.NewHello("agent-1", "prod"))
	b.WaitFor("the agent is listed", func() bool {
		out, _ := runCLI(t, "agent list")
		return strings.Contains(out, "agent-1")
	})
	expectDoctor("-o json", 0, `"findings"`)
	oldHello := bridgetest.NewHello("relic", "prod")
	oldHello.Capability = 0
	b.ConnectAgent(oldHello).WaitForFrame("the refusal", func(f *linkv1.SessionDown) bool {
		return f.GetClose() != nil
	})
	expectDoctor("", cmdutil.ExitCheckFailed, "agents-current", "agent relic (version v1.0.0) is too old",
		"upgrade the agent to the bridge's version")
	transcripts.compare(t, "bridges that run")
}

// fakeDiagnoseServer is an admin API that implements only Diagnose, so that tests need not wait minutes for the plugin
// timeout.
type fakeDiagnoseServer struct {
	adminv1connect.UnimplementedAdminServiceHandler

	plugin doctor.PluginStatus
	// accounts maps each connected account to its problem.
	accounts map[string]string
	// agentsAddress is the address that agents connect to.
	agentsAddress string
}

func (d *fakeDiagnoseServer) Diagnose(ctx context.Context,
	_ *connect.Request[adminv1.DiagnoseRequest]) (*connect.Response[adminv1.DiagnoseResponse], error) {
	response := &adminv1.DiagnoseResponse{Now: timestamppb.Now(), AgentsAddress: d.agentsAddress}
	target := &doctor.Target{Plugin: &d.plugin, Now: time.Now()}
	for _, name := range slices.Sorted(maps.Keys(d.accounts)) {
		target.Accounts = cmp.Or(target.Accounts, &doctor.AccountsStatus{})
		result := accounthealth.Evaluate(accounthealth.Observation{Name: name, Registered: &accounts.Account{
			OtherBridges: []string{"other"}, Facts: &linkv1.Facts{Problem: d.accounts[name]}}})
		target.Accounts.List = append(target.Accounts.List, doctor.NewAccount(&result))
	}
	for _, f := range doctor.Run(ctx, target) {
		response.Findings = append(response.Findings, &adminv1.Finding{Check: f.Check, Level: string(f.Level),
			Text: f.Text, Fix: f.Advice()})
	}
	return connect.NewResponse(response), nil
}

func TestDoctor_ReportsDisconnectedPlugin(t *testing.T) {
	t.Parallel()
	now := time.Now()
	for name, c := range map[string]struct {
		seen doctor.PluginStatus
		want string
	}{
		"never": {doctor.PluginStatus{ListeningSince: now.Add(-time.Hour)}, "has not connected since the bridge started 1h0m"},
		"gone": {doctor.PluginStatus{ListeningSince: now.Add(-2 * time.Hour), LastCallAt: now.Add(-time.Hour)},
			"has been disconnected for 1h0m"},
		"network": {doctor.PluginStatus{ListeningSince: now.Add(-time.Hour), IsRemote: true}, ""},
		"calling": {doctor.PluginStatus{ListeningSince: now.Add(-time.Hour), LastCallAt: now.Add(-time.Hour), Connected: true}, ""},
		"restart": {doctor.PluginStatus{ListeningSince: now.Add(-time.Hour), LastCallAt: now.Add(-time.Minute)}, ""},
	} {
		_, handler := adminv1connect.NewAdminServiceHandler(&fakeDiagnoseServer{plugin: c.seen})
		server := httptest.NewServer(handler)
		out, code := runCLI(t, "doctor --bridge "+server.URL+" --token-file "+writeTempFile(t, "token", "fla_x"))
		server.Close()
		switch {
		case c.want == "" && (code != 0 || strings.Contains(out, "plugin-loaded") == c.seen.Connected):
			t.Errorf("%s: %d\n%s", name, code, out)
		case c.want != "" && (code != cmdutil.ExitCheckFailed || !strings.Contains(out, "error  plugin-loaded") ||
			!strings.Contains(out, c.want) ||
			!strings.Contains(out, "spinnaker.extensibility.plugins.Fairlead.Bridge.enabled")):
			t.Errorf("%s: %d\n%s", name, code, out)
		}
		if name == "never" {
			var transcripts transcripts
			transcripts.add("plugin-loaded", "", out, code)
			transcripts.compare(t, "a silent plugin")
		}
	}
}

func TestDoctor_ListsUnhealthyAccounts(t *testing.T) {
	t.Parallel()
	accounts := map[string]string{"fine": ""}
	for i := range 12 {
		accounts[fmt.Sprintf("broken-%02d", i)] = "API server https://a does not take the account's credentials"
	}
	_, handler := adminv1connect.NewAdminServiceHandler(
		&fakeDiagnoseServer{plugin: doctor.PluginStatus{Connected: true},
			accounts: accounts})
	server := httptest.NewServer(handler)
	defer server.Close()
	out, code := runCLI(t, "doctor --bridge "+server.URL+" --token-file "+writeTempFile(t, "token", "fla_x"))
	for _, want := range []string{"error  accounts-work", "broken-09 and 2 more: API server https://a does not take",
		"fairlead account show broken-00", "accounts broken-00, "} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%s", want, out)
		}
	}
	if code != cmdutil.ExitCheckFailed || strings.Contains(out, "fine:") || strings.Contains(out, "broken-10") {
		t.Errorf("%d\n%s", code, out)
	}
}

func TestDoctor_DialsLocallyOnlyWithAgentsAddress(t *testing.T) {
	t.Parallel()
	closed := unreachable.Address(t)
	// The advertised address is usually internal to the cluster, but the CLI runs outside it.
	_, handler := adminv1connect.NewAdminServiceHandler(
		&fakeDiagnoseServer{plugin: doctor.PluginStatus{Connected: true},
			agentsAddress: closed})
	server := httptest.NewServer(handler)
	defer server.Close()
	command := "doctor --bridge " + server.URL + " --token-file " + writeTempFile(t, "token", "fla_x")
	if out, code := runCLI(t, command); code != 0 {
		t.Errorf("exit code %d, but the bridge reported no error:\n%s", code, out)
	}
	if out, code := runCLI(t, command+" --agent-address "+closed); code != cmdutil.ExitCheckFailed ||
		!strings.Contains(out, "agents-reach") {
		t.Errorf("%d\n%s", code, out)
	}
}

func TestDoctor_SkipsTLSCheckForPlaintextEndpoint(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN)
	c.Agents.Plaintext, c.Agents.Advertise = true, c.Agents.Address
	b := bridgetest.Run(t, c)
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	b.WaitFor("the doctor finds nothing", func() bool {
		_, code := runCLI(t, "doctor --agent-address "+c.Agents.Address)
		return code == 0
	})
}

func TestDoctor_AcceptsTheEndpointDuringCARotation(t *testing.T) {
	t.Parallel()
	c := bridgetest.NewConfig(t, storetest.Start(t).NewDatabase(t).DSN)
	c.Agents.Advertise = c.Agents.Address
	b := bridgetest.RunVersion(t, c, "v0.9.0")
	b.WaitForReady()
	setEnv(t, "FAIRLEAD_BRIDGE", b.URL)
	setEnv(t, "FAIRLEAD_ADMIN_TOKEN_FILE", c.Admin.TokenFile)
	b.WaitFor("the bridge listens for agents", func() bool {
		out, _ := runCLI(t, "doctor")
		return !strings.Contains(out, "agents-reach")
	})
	for _, args := range []string{"ca generate", "doctor", "doctor --agent-address " + c.Agents.Address} {
		if out, code := runCLI(t, args); code != 0 {
			t.Errorf("fairlead %s: exit code %d\n%s", args, code, out)
		}
	}
}
