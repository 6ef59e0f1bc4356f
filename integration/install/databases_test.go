package install

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const postgresProfile = `sql:
  enabled: true
  cache: {enabled: true}
  connectionPools:
    default:
      default: true
      user: clouddriver_service
      password: password-from-profile
      jdbcUrl: jdbc:postgresql://postgres:5432/clouddriver
`

func TestQuickstart_OnPostgres(t *testing.T) {
	q := newQuickstartWithProfile(t, "on-postgres", postgresProfile)
	q.database = testenv.PostgresDatabase
	q.installAndDeploy(func(*Pod) {})
	q.expectDoctorMode("sql")
}

func TestQuickstart_OnRedis(t *testing.T) {
	q := newQuickstartWithProfile(t, "on-redis", "redis: {enabled: true}")
	q.cache = testenv.RedisCache
	q.bridgeDatabase = testenv.StartDatabase(t, testenv.PostgresDatabase).DSN

	install := strings.TrimSpace(q.steps[1])
	if out := q.shell("! " + install); !strings.Contains(out, "pass --database-dsn") {
		t.Errorf("without a database, the error does not name the missing flag:\n%s", out)
	}
	q.shell("echo password-from-file > ../password")
	q.steps[1] = install + " --database-dsn postgres://bridges@postgres:5432/fairlead" +
		" --database-password-file ../password\n"
	q.installAndDeploy(func(*Pod) {})
	q.expectDoctorMode("polling")
}

// newQuickstartWithProfile returns a quickstart that has the CLI, and whose Clouddriver has the given database profile.
func newQuickstartWithProfile(t *testing.T, namespace, profile string) *quickstart {
	t.Helper()
	built, err := buildPrograms()
	must.NoError(t, err)
	dir := filepath.Join(t.TempDir(), "work")
	must.NoError(t, os.MkdirAll(filepath.Join(dir, "bin"), 0o755))
	must.NoError(t, os.Symlink(built[testenv.CLIProgram][0], filepath.Join(dir, "bin/fairlead")))
	q := newQuickstart(t, dir, namespace, testRegistry)
	q.shell("kubectl delete -k ../spinnaker-kustomize")
	must.NoError(t, os.WriteFile(filepath.Join(dir, "../spinnaker-kustomize/components/mariadb/files/clouddriver.yml"),
		[]byte(profile), 0o600))
	q.shell("kubectl apply -k ../spinnaker-kustomize")
	return q
}

// expectDoctorMode asserts that the doctor reports no errors and shows the cache mode.
func (q *quickstart) expectDoctorMode(mode string) {
	q.t.Helper()
	out := q.shell("bin/fairlead doctor")
	q.t.Logf("$ bin/fairlead doctor\n%s", out)
	if !strings.Contains(out, "mode  "+mode+":") {
		q.t.Errorf("the doctor does not show the mode %s", mode)
	}
}

// setUpPostgres creates the user in the bridge's DSN, and points the bridge at the server. On Clouddriver's server, the
// user joins Clouddriver's role. On a separate server, the user owns a new database.
func (p *spinnakerPod) setUpPostgres(config map[string]any) error {
	pool, _, err := unstructured.NestedMap(config, "sql", "connectionPools", "default")
	if err != nil {
		return err
	}
	clouddriverDSN := strings.Replace(fmt.Sprint(pool["jdbcUrl"]), "jdbc:postgresql://",
		fmt.Sprintf("postgres://testenv:%s@", pool["password"]), 1)
	server, err := url.Parse(cmp.Or(p.bridgeDatabase, clouddriverDSN))
	if err != nil {
		return err
	}
	bridge, err := url.Parse(p.generatedDSN)
	if err != nil {
		return err
	}
	p.bridgePod.Variables["FAIRLEAD_DATABASE_DSN"] = func(dsn string) string {
		return strings.Replace(dsn, bridge.Host, server.Host, 1)
	}
	password, err := os.ReadFile(p.bridgePod.Path(p.passwordFile))
	if err != nil {
		return err
	}
	db, err := testenv.OpenDatabase(server.String())
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	user := bridge.User.Username()
	grant := fmt.Sprintf("GRANT %s TO %s", pool["user"], user)
	if p.bridgeDatabase != "" {
		grant = fmt.Sprintf("CREATE DATABASE %s OWNER %s", strings.TrimPrefix(bridge.Path, "/"), user)
	}
	create := fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", user, strings.TrimSpace(string(password)))
	for _, statement := range []string{create, grant} {
		if _, err := db.ExecContext(p.t.Context(), statement); err != nil {
			return err
		}
	}
	return nil
}
