package identity

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"connectrpc.com/connect"
	_ "github.com/go-sql-driver/mysql" // the driver
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// secretSet maps the description of each planted secret to its value.
type secretSet map[string]string

// testNoSecretLeaks puts a known secret in every input that takes one, and exercises those inputs. It then searches
// logs, errors, metrics, tables, responses and process arguments for the secrets.
func testNoSecretLeaks(p *fixture) {
	secrets := secretSet{"database password": "planted-database-password",
		"wrong database password": "planted-wrong-password", "password of a given key": keyPassword,
		"proxy bearer": "planted-proxy-bearer", "what tokenCommand prints": "planted-command-output",
		"password for Vault": "planted-vault-password", "a token of Vault's": "hvs.",
		"kubeconfig that is refused": "planted-refused-kubeconfig", "data of a Secret": "planted-secret-data",
		"data of a Secret that is applied": "planted-applied-data", "patch": "planted-patched-data"}
	dir := p.t.TempDir()
	database := p.plantDatabase(secrets["database password"])
	withPassword := func(password string) func(map[string]any) {
		file := writeFile(p.t, p.t.TempDir(), "password", []byte(password+"\n"))
		return func(config map[string]any) {
			section(config, "database")["dsn"], section(config, "database")["passwordFile"] = database, file
			config["log"] = map[string]any{"level": "debug"}
		}
	}
	b := p.startBridge(withPassword(secrets["database password"]))
	var processes []*process
	processes = append(processes, b.process, p.startRejectedBridge(withPassword(secrets["wrong database password"])))

	id, token := p.createToken(0, "planted-*")
	secrets["enrolment token"] = token
	userToken, err := b.admin.CreateToken(p.t.Context(),
		connect.NewRequest(&adminv1.CreateTokenRequest{Role: "operator", Description: "planted"}))
	must.NoError(p.t, err)
	secrets["person's token"] = userToken.Msg.GetToken()
	p.plantSecretObject(secrets["data of a Secret"])
	vault := p.plantVault(secrets)
	certFile := filepath.Join(dir, "certificate.pem")
	a := p.startAgent(b.address, combine(withToken(p.t, token), vault, func(config map[string]any) {
		auth := section(config, "clouddriver", "auth")
		auth["token"], auth["certificateFile"] = secrets["proxy bearer"], certFile
		config["logging"] = map[string]any{"level": "debug"}
		section(config, "prometheus")["enabled"], section(config, "prometheus")["port"] = true, testenv.FreePort(p.t)
		section(config, "kubernetes")["accounts"].([]any)[0].(map[string]any)["kinds"] = []any{"deployment", "secret",
			"configMap"}
	}), "planted-a")
	a.awaitOutput("msg=attached account=planted-a", "msg=attached account=planted-vaulted")
	responses := responseSet{}
	p.plantDynamic(b, secrets, responses)
	a.awaitOutput("msg=attached account=planted-dynamic")
	processes = append(processes, a)
	// A rejection could quote the credentials that were presented.
	printed := writeFile(p.t, dir, "printed", []byte(secrets["what tokenCommand prints"]))
	wrong := p.startAgent(b.address, combine(withToken(p.t, token+"x"), withTokenCommand("cat "+printed)), "planted-a")
	wrong.awaitOutput("the bridge could not authenticate this agent")
	failing := p.startAgent(b.address, combine(withToken(p.t, token), withTokenCommand("cat "+printed+"; exit 3")),
		"planted-a")
	failing.awaitOutput("clouddriver.auth.tokenCommand", "exit status 3")
	processes = append(processes, wrong, failing)
	secrets["wrong enrolment token"] = token + "x"
	encryptedKey := keyFormats(p.t)["encrypted PKCS #8"]
	team := newAuthority(p.t, "Team CA")
	crt, key := writeFile(p.t, dir, "tls.crt", team.sign(encryptedKey.key, leaf{name: uidSubject("abc")})),
		writeFile(p.t, dir, "tls.key", encryptedKey.text)
	externalAgent := p.startAgent(b.address, func(config map[string]any) {
		tls := section(config, "clouddriver", "tls")
		tls["clientCertFile"], tls["clientKeyFile"], tls["clientKeyFilePassword"] = crt, key, keyPassword
	}, "planted-b")
	externalAgent.awaitOutput("was issued by an untrusted CA")
	processes = append(processes, externalAgent)

	p.runSecretOperations(b, "planted-a", secrets)
	config := readConfig(p.t, filepath.Join(a.dir, "armory-agent.yml"))
	p.fetchPages(responses, fmt.Sprint("http://127.0.0.1:", section(config, "server")["port"]), "/healthz", "/accounts",
		"/accounts/planted-vaulted/version", "/config", "/watches", "/operations", "/version")
	p.fetchPages(responses, fmt.Sprint("http://127.0.0.1:", section(config, "prometheus")["port"]), "/metrics")
	_, err = b.admin.RevokeToken(p.t.Context(), connect.NewRequest(&adminv1.RevokeTokenRequest{Id: id}))
	must.NoError(p.t, err)
	a.awaitOutput("was revoked")
	p.addGeneratedSecrets(secrets, certFile)
	if len(secrets) != 24 {
		p.t.Fatalf("%d secrets to look for", len(secrets))
	}
	found := p.scanForLeaks(secrets, b, processes, responses)
	p.t.Logf("%d secrets planted, %d places looked into, found %d", len(secrets), found.sources, found.hits)
}

// plantDatabase creates a database user with a password, and returns a DSN without the password.
func (p *fixture) plantDatabase(password string) (dsn string) {
	p.t.Helper()
	db, err := sql.Open("mysql", p.env.MySQL.DSN)
	must.NoError(p.t, err)
	defer func() { _ = db.Close() }()
	for _, statement := range []string{"CREATE USER IF NOT EXISTS planted@'%' IDENTIFIED BY '" + password + "'",
		"GRANT ALL ON *.* TO planted@'%'"} {
		_, err := db.ExecContext(p.t.Context(), statement)
		must.NoError(p.t, err)
	}
	_, address, _ := strings.Cut(p.env.MySQL.DSN, "@")
	return "planted@" + address
}

// plantVault stores an account's kubeconfig in Vault. It returns a configuration change that makes an agent read the
// kubeconfig with a password.
func (p *fixture) plantVault(secrets secretSet) (configure func(config map[string]any)) {
	p.t.Helper()
	vault := testenv.Vault(p.t)
	call := func(path string, body map[string]any) {
		_, err := vault.Call(p.t.Context(), http.MethodPost, path, body)
		must.NoError(p.t, err)
	}
	call("sys/policies/acl/planted", map[string]any{"policy": `path "secret/*" { capabilities = ["read"] }`})
	call("sys/auth/userpass", map[string]any{"type": "userpass"})
	call("auth/userpass/users/planted", map[string]any{"password": secrets["password for Vault"],
		"token_policies": "planted"})
	call("secret/data/planted",
		map[string]any{"data": map[string]any{"kubeconfig": p.plantKubeconfig(secrets, "planted-vaulted")}})
	return func(config map[string]any) {
		config["secrets"] = map[string]any{"vault": map[string]any{"enabled": true, "authMethod": "USERPASS",
			"username": "planted", "password": secrets["password for Vault"],
			"url": vault.TLSURL, "noProxy": true, "tls": map[string]any{"cacertFile": vault.CAFile}}}
		kubernetes := section(config, "kubernetes")
		kubernetes["accounts"] = append(kubernetes["accounts"].([]any), map[string]any{"name": "planted-vaulted",
			"kinds": []any{"deployment"}, "kubeconfigFile": "encryptedFile:vault!e:secret!p:planted!k:kubeconfig"})
	}
}

// plantKubeconfig creates a kubeconfig with a dedicated token and adds the token to secrets.
func (p *fixture) plantKubeconfig(secrets secretSet, user string) string {
	p.t.Helper()
	content, err := testenv.ServiceAccountKubeconfig(p.t.Context(), p.env.Clusters[0].Kubeconfig, user)
	must.NoError(p.t, err)
	config, err := clientcmd.Load(content)
	must.NoError(p.t, err)
	for _, a := range config.AuthInfos {
		secrets["token of "+user] = a.Token
	}
	return string(content)
}

// plantDynamic adds a valid dynamic account and submits two invalid ones.
func (p *fixture) plantDynamic(b *extraBridge, secrets secretSet, responses responseSet) {
	p.t.Helper()
	invalid := fmt.Sprintf(
		`{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}],`+
			` users: [{name: u, user: {token: %[1]s, exec: {apiVersion: client.authentication.k8s.io/v1, command: x, env: [{name: SECRET, value: %[1]s}]}}}]}`, secrets["kubeconfig that is refused"])
	var definitions []string
	for name, kubeconfig := range map[string]string{"planted-dynamic": p.plantKubeconfig(secrets, "planted-dynamic"),
		"planted-refused": invalid, "planted-broken": strings.Replace(invalid, "token: ", "token: [", 1)} {
		text, err := json.Marshal(map[string]any{"name": name, "kubeconfigContents": kubeconfig,
			"kinds": []string{"deployment"}})
		must.NoError(p.t, err)
		definitions = append(definitions, string(text))
	}
	response, err := b.admin.PutDynamicAccounts(p.t.Context(),
		connect.NewRequest(&adminv1.PutDynamicAccountsRequest{Definitions: definitions, Activate: true,
			WaitMs: 30_000}))
	must.NoError(p.t, err)
	text, err := protojson.Marshal(response.Msg)
	must.NoError(p.t, err)
	responses["PutDynamicAccounts"] = text
	if n := strings.Count(string(text), `"invalid"`); n != 2 {
		p.t.Errorf("%d definitions are refused: %s", n, text)
	}
}

// withTokenCommand returns a configuration change that makes an agent get its proxy token from a shell script.
func withTokenCommand(script string) func(config map[string]any) {
	return func(config map[string]any) {
		section(config, "clouddriver", "auth")["tokenCommand"] = map[string]any{"command": "/bin/sh",
			"args": []any{"-c", script}}
		config["logging"] = map[string]any{"level": "debug"}
	}
}

// startRejectedBridge starts a bridge whose database login fails.
func (p *fixture) startRejectedBridge(configure func(map[string]any)) *process {
	p.t.Helper()
	dir := p.t.TempDir()
	config := readConfig(p.t, filepath.Join(filepath.Dir(p.env.Bridges[0].AdminTokenFile), "fairlead-bridge.yml"))
	for _, part := range []string{"agents", "admin", "plugin", "peers", "metrics"} {
		section(config, part)["address"] = fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(p.t))
	}
	configure(config)
	r := p.start(p.bridge, dir, "--config", writeFile(p.t, dir, "fairlead-bridge.yml", marshal(p.t, config)))
	r.awaitOutput("Access denied for user 'planted'")
	return r
}

// plantSecretObject creates a Secret in the cluster.
func (p *fixture) plantSecretObject(data string) {
	p.t.Helper()
	kube, err := p.env.Kube(0)
	must.NoError(p.t, err)
	_, err = kube.CoreV1().Secrets("default").Create(p.t.Context(),
		&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "planted"}, StringData: map[string]string{"password": data}},
		metav1.CreateOptions{})
	must.NoError(p.t, err)
}

// runSecretOperations runs operations that carry secrets. Some of the operations fail.
func (p *fixture) runSecretOperations(b *extraBridge, account string, secrets secretSet) {
	p.t.Helper()
	applied := fmt.Sprintf(
		`{"apiVersion":"v1","kind":"Secret","metadata":{"name":"applied","namespace":"default"},"stringData":{"password":%q}}`, secrets["data of a Secret that is applied"])
	patch := fmt.Sprintf(`{"stringData":{"more":%q}}`, secrets["patch"])
	for _, c := range []struct {
		stdin string
		args  []string
	}{
		{applied, []string{"apply", "-o", "json", "-f", "-"}},
		{strings.Replace(applied, `"Secret"`, `"Nonsense"`, 1), []string{"apply", "-o", "json", "-f", "-"}},
		{strings.Replace(applied, `"default"`, `"not-there"`, 1), []string{"apply", "-o", "json", "-f", "-"}},
		{applied + "}", []string{"apply", "-o", "json", "-f", "-"}},
		{"", []string{"-n", "default", "patch", "secret", "applied", "--type", "merge", "--patch", patch}},
		{"", []string{"-n", "default", "patch", "secret", "not-there", "--type", "merge", "--patch", patch}},
	} {
		request := connect.NewRequest(&adminv1.ExecuteRequest{Account: account, Arguments: c.args,
			Stdin: []byte(c.stdin)})
		request.Header().Set("Authorization", "Bearer "+secrets["person's token"])
		stream, err := b.admin.Execute(p.t.Context(), request)
		must.NoError(p.t, err)
		for stream.Receive() {
			// The caller may see its own data, so the output is not searched.
		}
		must.NoError(p.t, stream.Err())
		_ = stream.Close()
	}
}

// addGeneratedSecrets adds the secrets that the programs generated.
func (p *fixture) addGeneratedSecrets(secrets secretSet, certFile string) {
	p.t.Helper()
	for name, file := range map[string]string{"plugin secret": p.env.Bridges[0].PluginSecretFile,
		"admin token":                   p.env.Bridges[0].AdminTokenFile,
		"key file":                      filepath.Join(filepath.Dir(p.env.Bridges[0].AdminTokenFile), "key"),
		"token file of the environment": filepath.Join(filepath.Dir(p.env.Agents[0].Config), "token")} {
		content, err := os.ReadFile(file)
		must.NoError(p.t, err)
		secrets[name] = strings.TrimSpace(string(content))
	}
	content, err := os.ReadFile(certFile)
	must.NoError(p.t, err)
	// Search for one line of the key, which matches whether or not the lines are joined.
	secrets["key of the agent's certificate"] = strings.Split(string(content), "\n")[1]
	for _, file := range []string{p.env.Clusters[0].Kubeconfig, filepath.Join(filepath.Dir(p.env.Agents[0].Config),
		"kubeconfig")} {
		config, err := clientcmd.LoadFromFile(file)
		must.NoError(p.t, err)
		for user, a := range config.AuthInfos {
			for kind, secret := range map[string]string{"token": a.Token, "password": a.Password} {
				if secret != "" {
					secrets[filepath.Base(filepath.Dir(file))+" "+user+" "+kind] = secret
				}
			}
		}
	}
	secrets["a private key"] = "PRIVATE KEY-----"
}

// leakScanner searches content for secrets, and counts the sources searched and the hits.
type leakScanner struct {
	t             *testing.T
	secrets       map[string][][]byte
	sources, hits int
}

func (h *leakScanner) scan(where string, content []byte) {
	h.sources++
	for name, forms := range h.secrets {
		for _, form := range forms {
			if index := bytes.Index(content, form); index >= 0 {
				h.hits++
				h.t.Errorf("%s holds the %s: …%q", where, name,
					content[max(0, index-80):min(len(content), index+len(form))])
			}
		}
	}
}

// responseSet maps each request to its response.
type responseSet map[string][]byte

// fetchPages gets each path and adds the body to responses.
func (p *fixture) fetchPages(responses responseSet, address string, paths ...string) {
	p.t.Helper()
	for _, path := range paths {
		request, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, address+path, nil)
		must.NoError(p.t, err)
		response, err := http.DefaultClient.Do(request)
		must.NoError(p.t, err)
		content, err := io.ReadAll(response.Body)
		must.NoError(p.t, err)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusOK {
			p.t.Errorf("%s%s: %s: %s", address, path, response.Status, content)
		}
		responses[address+path] = content
	}
}

// scanForLeaks searches all logs, responses, tables and process arguments for the secrets.
func (p *fixture) scanForLeaks(secrets secretSet, b *extraBridge, programs []*process,
	responses responseSet) *leakScanner {
	p.t.Helper()
	h := &leakScanner{t: p.t, secrets: map[string][][]byte{}}
	for name, secret := range secrets {
		h.secrets[name] = [][]byte{[]byte(secret), []byte(base64.StdEncoding.EncodeToString([]byte(secret)))}
	}
	for i, r := range programs {
		h.scan(fmt.Sprintf("output %d", i), []byte(r.String()))
	}
	must.NoError(p.t, filepath.WalkDir(filepath.Join(p.env.Dir(), "logs"),
		func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() &&
				!strings.Contains(path, "kube") && !strings.Contains(path, "mysql") {
				content, err := os.ReadFile(path)
				must.NoError(p.t, err)
				h.scan(path, content)
			}
			return err
		}))
	p.fetchBridgeResponses(b, responses)
	for request, response := range responses {
		h.scan(request, response)
	}
	p.scanTables(h)
	p.scanProcesses(h)
	return h
}

// fetchBridgeResponses adds the output of the admin API and the metrics endpoints to responses.
func (p *fixture) fetchBridgeResponses(b *extraBridge, responses responseSet) {
	p.t.Helper()
	ctx := p.t.Context()
	add := func(name string, m proto.Message) {
		text, err := protojson.Marshal(m)
		must.NoError(p.t, err)
		responses[name] = text
	}
	status, err := b.admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	must.NoError(p.t, err)
	add("GetStatus", status.Msg)
	accounts, err := b.admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
	must.NoError(p.t, err)
	add("ListAccounts", accounts.Msg)
	dynamic, err := b.admin.ListDynamicAccounts(ctx, connect.NewRequest(&adminv1.ListDynamicAccountsRequest{}))
	must.NoError(p.t, err)
	add("ListDynamicAccounts", dynamic.Msg)
	tokens, err := b.admin.ListTokens(ctx, connect.NewRequest(&adminv1.ListTokensRequest{}))
	must.NoError(p.t, err)
	add("ListTokens", tokens.Msg)
	audit, err := b.admin.ListAudit(ctx, connect.NewRequest(&adminv1.ListAuditRequest{Limit: 1000}))
	must.NoError(p.t, err)
	add("ListAudit", audit.Msg)
	support, err := b.admin.GetSupport(ctx, connect.NewRequest(&adminv1.GetSupportRequest{}))
	must.NoError(p.t, err)
	for _, file := range support.Msg.GetFiles() {
		responses["support bundle, "+file.GetName()] = file.GetContent()
	}
	config := readConfig(p.t, filepath.Join(b.dir, "fairlead-bridge.yml"))
	p.fetchPages(responses, "http://"+section(config, "metrics")["address"].(string), "/metrics", "/metrics/agents")
	p.fetchPages(responses, "http://"+section(config, "admin")["address"].(string), "/healthz")
}

// scanTables searches every column that can hold text.
func (p *fixture) scanTables(h *leakScanner) {
	p.t.Helper()
	ctx := context.WithoutCancel(p.t.Context())
	db, err := sql.Open("mysql", p.env.MySQL.DSN)
	must.NoError(p.t, err)
	defer func() { _ = db.Close() }()
	rows, err := db.QueryContext(ctx, `SELECT table_name, GROUP_CONCAT(CONCAT('COALESCE(CONVERT(', column_name, ' USING latin1), '''')')) FROM information_schema.columns
 WHERE table_schema = DATABASE() AND data_type IN ('varchar','char','text','longtext','mediumtext','json','blob','longblob','mediumblob','varbinary','binary') GROUP BY table_name`)
	must.NoError(p.t, err)
	defer func() { _ = rows.Close() }()
	all := map[string]string{}
	for rows.Next() {
		var table, columns string
		must.NoError(p.t, rows.Scan(&table, &columns))
		all[table] = columns
	}
	must.NoError(p.t, rows.Err())
	for table, columns := range all {
		p.scanTable(ctx, h, db, table, columns)
	}
	if len(all) < 10 {
		p.t.Errorf("only %d tables", len(all))
	}
}

func (p *fixture) scanTable(ctx context.Context, h *leakScanner, db *sql.DB, table, columns string) {
	p.t.Helper()
	content, err := db.QueryContext(ctx, "SELECT CONCAT_WS('|', "+columns+") FROM `"+table+"`")
	must.NoError(p.t, err)
	defer func() { _ = content.Close() }()
	for content.Next() {
		var row []byte
		must.NoError(p.t, content.Scan(&row))
		h.scan("table "+table, row)
	}
	must.NoError(p.t, content.Err())
}

// scanProcesses searches the arguments of all processes on the machine. The test's own tools pass no secrets as
// arguments.
func (p *fixture) scanProcesses(h *leakScanner) {
	p.t.Helper()
	entries, err := os.ReadDir("/proc")
	must.NoError(p.t, err)
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		// the process may have exited
		if content, err := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline")); err == nil {
			h.scan("arguments of process "+e.Name(), content)
		}
	}
}
