package endtoend

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// testNoSecretLeaks checks that no cluster credential is in the configuration, environment, arguments, files or tables
// of Clouddriver or the bridge, and that no Fairlead secret is in a log.
func testNoSecretLeaks(t *testing.T, env *testenv.Env) {
	ctx := must.Context(t, time.Minute)
	credentials := clusterCredentials(t, env)
	if len(credentials) == 0 {
		t.Fatal("found no credential in the agent's kubeconfig to look for")
	}
	for name, pid := range map[string]int{"clouddriver": env.Clouddriver.PID, "bridge": env.Bridges[0].PID} {
		for _, file := range []string{"environ", "cmdline"} {
			content, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
			must.NoError(t, err)
			expectNoSecrets(t, name+"'s "+file, content, credentials)
		}
	}
	for _, part := range []string{"clouddriver", "bridge-0", "logs", filepath.Join("mysql", "data")} {
		expectNoSecretsInDir(t, filepath.Join(env.Dir(), part), credentials)
	}
	expectNoSecretsInTables(ctx, t, env, credentials)

	bridgeSecrets := map[string]string{}
	for name, file := range map[string]string{"plugin secret": env.Bridges[0].PluginSecretFile,
		"admin token": env.Bridges[0].AdminTokenFile} {
		content, err := os.ReadFile(file)
		must.NoError(t, err)
		bridgeSecrets[name] = strings.TrimSpace(string(content))
	}
	expectNoSecretsInDir(t, filepath.Join(env.Dir(), "logs"), bridgeSecrets)
}

// clusterCredentials returns the secrets in the agent's and the administrator's kubeconfigs.
func clusterCredentials(t *testing.T, env *testenv.Env) map[string]string {
	t.Helper()
	found := map[string]string{}
	files := []string{env.Clusters[0].Kubeconfig}
	must.NoError(t, filepath.WalkDir(filepath.Dir(env.Agents[0].Config),
		func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				files = append(files, path)
			}
			return err
		}))
	for _, file := range files {
		config, err := clientcmd.LoadFromFile(file)
		if err != nil {
			continue // not a kubeconfig
		}
		for user, a := range config.AuthInfos {
			for kind, secret := range map[string]string{"token": a.Token, "key": string(a.ClientKeyData),
				"password": a.Password} {
				if secret != "" {
					found[filepath.Base(file)+" "+user+" "+kind] = secret
				}
			}
		}
	}
	return found
}

func expectNoSecrets(t *testing.T, where string, content []byte, secrets map[string]string) {
	t.Helper()
	for name, secret := range secrets {
		if bytes.Contains(content, []byte(secret)) {
			t.Errorf("%s holds %s", where, name)
		}
	}
}

func expectNoSecretsInDir(t *testing.T, dir string, secrets map[string]string) {
	t.Helper()
	files := 0
	dir, err := filepath.EvalSymlinks(dir)
	must.NoError(t, err)
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil //nolint:nilerr // a database removes files while we look
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return nil //nolint:nilerr // see above
		}
		files++
		expectNoSecrets(t, path, content, secrets)
		return nil
	})
	must.NoError(t, err)
	if files == 0 {
		t.Errorf("no file below %s to look into", dir)
	}
}

// expectNoSecretsInTables searches every text column of the database.
func expectNoSecretsInTables(ctx context.Context, t *testing.T, env *testenv.Env, secrets map[string]string) {
	t.Helper()
	db := openDB(t, env)
	columns, err := db.QueryContext(ctx, `SELECT table_name, column_name FROM information_schema.columns
 WHERE table_schema = DATABASE()
 AND data_type IN ('varchar','char','text','longtext','mediumtext','json','blob','longblob','mediumblob','varbinary',
 'character varying','bytea','jsonb')`)
	must.NoError(t, err)
	defer func() { _ = columns.Close() }()
	var all [][2]string
	for columns.Next() {
		var c [2]string
		must.NoError(t, columns.Scan(&c[0], &c[1]))
		all = append(all, c)
	}
	must.NoError(t, columns.Err())
	if len(all) < 20 {
		t.Fatalf("only %d columns to look into", len(all))
	}
	for _, c := range all {
		for name, secret := range secrets {
			var n int
			err := db.QueryRowContext(ctx, fmt.Sprintf(env.MySQL.Pick("SELECT COUNT(*) FROM `%s` WHERE INSTR(`%s`, ?) > 0",
				`SELECT COUNT(*) FROM %q, (SELECT ?::text AS needle) n WHERE strpos(%[2]q::text, needle) > 0
 OR strpos(%[2]q::text, encode(convert_to(needle, 'UTF8'), 'hex')) > 0`), c[0], c[1]), secret).Scan(&n)
			if err != nil && err != sql.ErrNoRows {
				t.Errorf("%s.%s: %v", c[0], c[1], err)
			}
			if n > 0 {
				t.Errorf("%s.%s holds %s", c[0], c[1], name)
			}
		}
	}
}
