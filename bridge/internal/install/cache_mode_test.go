package install

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/bridge/internal/install/detect"
	"github.com/fairlead/fairlead/bridge/internal/install/render"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const ownDSN = "fairlead@tcp(small:3306)/fairlead"

func passwordFile(t *testing.T) string {
	return filepath.Join(writeTree(t, t.TempDir(), map[string]string{"password": "password-from-file"}), "password")
}

// redisBase returns a spinnaker-kustomize whose Clouddriver has no SQL settings.
func redisBase(t *testing.T) string {
	return writeTree(t, overlayBase(t, ""), map[string]string{
		"upstream/components/mariadb/files/clouddriver.yml": "redis: {enabled: true}"})
}

// installedPolling returns the resources of an install on Redis.
func installedPolling(t *testing.T, dsn string) objectSet {
	return run(t, detect.Options{BasePath: redisBase(t), DatabaseDSN: dsn,
		DatabasePasswordFile: passwordFile(t)}).build()
}

func expectSameKey(t *testing.T, before, after objectSet) {
	t.Helper()
	expectEqual(t, "key Secret", toYAML(t, decode[corev1.Secret](t, after, "Secret", detect.KeySecretName)),
		toYAML(t, decode[corev1.Secret](t, before, "Secret", detect.KeySecretName)))
}

// expectOnlyAddressWarning checks for the warning of every run without --agent-address, and no other.
func (o output) expectOnlyAddressWarning() {
	o.t.Helper()
	if len(o.Warnings) != 1 || !strings.Contains(o.Warnings[0], "--agent-address") {
		o.t.Errorf("unexpected warnings: %q", o.Warnings)
	}
}

func TestUpgrade_KeepsPollingMode(t *testing.T) {
	installed := installedPolling(t, ownDSN)
	cluster := fakeCluster{objects: installed}.start(t)
	upgrade := run(t, detect.Options{BasePath: redisBase(t), Cluster: cluster})
	expectEqual(t, "resources after the upgrade", toYAML(t, upgrade.build()), toYAML(t, installed))

	upgrade = run(t, detect.Options{BasePath: releasedBase, Cluster: cluster})
	upgrade.expect("Cache mode", "polling", detect.PreviousBridgeSource)
	upgrade.expect("Database", ownDSN, detect.PreviousBridgeSource)
	expectContains(t, fmt.Sprint(upgrade.Notes), "Clouddriver uses its SQL cache", "--cache-mode sql")
	upgrade.expectOnlyAddressWarning()
}

func TestUpgrade_MovesToSQLModeOnlyWithClouddriversDatabase(t *testing.T) {
	installed := installedPolling(t, ownDSN)
	options := detect.Options{BasePath: releasedBase, CacheMode: "sql",
		Cluster:  fakeCluster{objects: installed}.start(t),
		Registry: testRegistry, OutputDir: filepath.Join(t.TempDir(), "out")}
	_, err := Run(t.Context(), options)
	expectContains(t, fmt.Sprint(err), "clouddriver at mariadb:3306", "fairlead at small:3306", "--database-dsn")

	options.DatabaseDSN = "jdbc:mysql://mariadb:3306/clouddriver"
	out := run(t, options)
	expectContains(t, out.Steps[0].Description, "copy the fairlead_* tables from the MySQL database fairlead at small")
	expectSameKey(t, installed, out.build())
	_, bridge := bridgeOf(t, out.build(), "clouddriver")
	expectEqual(t, "mode", spinnaker.LiteralEnvValue(bridge, detect.CacheModeEnvVar), "sql")
	expectEqual(t, "user", detect.DSNUser(spinnaker.LiteralEnvValue(bridge, detect.DSNEnvVar)), "clouddriver_migrate")
	out.expectOnlyAddressWarning()
	if strings.Contains(out.read(render.UninstallFile), detect.CacheModeEnvVar) ||
		strings.Contains(fmt.Sprint(out.Notes), "polling") {
		t.Errorf("polling mode remains: %v\n%s", out.Notes, out.read(render.UninstallFile))
	}
}

func TestUpgrade_WarnsThatTablesCannotMoveBetweenProducts(t *testing.T) {
	out := run(t, detect.Options{BasePath: releasedBase, CacheMode: "sql",
		DatabaseDSN: "jdbc:mysql://mariadb/clouddriver",
		Cluster:     fakeCluster{objects: installedPolling(t, "postgres://fairlead@small/fairlead")}.start(t)})
	expectContains(t, fmt.Sprint(out.Warnings), "cannot be copied to MySQL", "every agent must join again")
}

func TestUpgrade_SwitchesModesOnOneDatabase(t *testing.T) {
	first := run(t, detect.Options{BasePath: releasedBase}).build()
	installed := first
	for _, mode := range []string{"polling", "sql"} {
		out := run(t, detect.Options{BasePath: releasedBase, CacheMode: mode,
			Cluster: fakeCluster{objects: installed}.start(t)})
		installed = out.build()
		_, bridge := bridgeOf(t, installed, "clouddriver")
		expectEqual(t, "mode", spinnaker.LiteralEnvValue(bridge, detect.CacheModeEnvVar), mode)
		out.expectOnlyAddressWarning()
		expectSameKey(t, first, installed)
	}
}

func TestUpgrade_MovesOperatorToSQLMode(t *testing.T) {
	base := spinnakerServiceFile(t)
	first := run(t, detect.Options{BasePath: base, CacheMode: "polling"}).build()
	deployment := applyPatches(t, first)
	expectEqual(t, "mode", spinnaker.LiteralEnvValue(spinnaker.FindContainer(deployment, spinnaker.BridgeContainerName),
		detect.CacheModeEnvVar), "polling")
	deployment.OwnerReferences = []metav1.OwnerReference{{Kind: spinnaker.SpinnakerServiceKind}}
	installed := slices.Concat(first, parseObjects(t, toYAML(t, deployment)),
		halyardService(t, "delivery", "clouddriver", sqlProfile)[1:])

	moved := run(t, detect.Options{BasePath: base, CacheMode: "sql",
		Cluster: fakeCluster{objects: installed}.start(t)}).build()
	expectEqual(t, "mode", spinnaker.LiteralEnvValue(spinnaker.FindContainer(applyPatches(t, moved),
		spinnaker.BridgeContainerName), detect.CacheModeEnvVar),
		"sql")
	expectSameKey(t, first, moved)
}

func TestUpgrade_MovesHalyardToSQLMode(t *testing.T) {
	home := halyardHome(t, false)
	first := run(t, detect.Options{BasePath: home, CacheMode: "polling"})
	merged, err := os.ReadFile(filepath.Join(first.dir, "halyard/config"))
	must.NoError(t, err)
	writeTree(t, home, map[string]string{"config": string(merged)})
	for flag, want := range map[string]string{"": "polling", "sql": "sql"} {
		out := run(t, detect.Options{BasePath: home, CacheMode: flag, UseExistingKey: true})
		expectContains(t, out.read("halyard/config"), detect.CacheModeEnvVar+`: "`+want+`"`)
		expectEqual(t, "bridges in that mode",
			strings.Count(out.read("halyard/config"), detect.CacheModeEnvVar+`: "`+want+`"`), 2)
		expectEqual(t, "variables", strings.Count(out.read("halyard/config"), detect.CacheModeEnvVar), 2)
		expectEqual(t, "new key", slices.Contains(out.Files, keyFile), false)
	}
}

func TestOfflineMove_ProtectsTheBridgesTables(t *testing.T) {
	const step = "copy the fairlead_* tables"
	home := halyardHome(t, false)
	first := run(t, detect.Options{BasePath: home, CacheMode: "polling", DatabaseDSN: ownDSN,
		DatabasePasswordFile: passwordFile(t)})
	writeTree(t, home, map[string]string{"config": first.read("halyard/config")})
	move := detect.Options{BasePath: home, CacheMode: "sql", UseExistingKey: true, Registry: testRegistry,
		OutputDir: t.TempDir(), DatabasePasswordFile: passwordFile(t)}
	_, err := Run(t.Context(), move)
	expectContains(t, fmt.Sprint(err), "fairlead at small:3306", "--database-dsn", step)

	upgrade := run(t, detect.Options{BasePath: home, UseExistingKey: true, DatabasePasswordFile: passwordFile(t)})
	upgrade.expect("Database", ownDSN, "--base")

	// Other methods do not show the installed settings offline.
	out := run(t, detect.Options{BasePath: releasedBase, CacheMode: "sql", UseExistingKey: true})
	expectContains(t, fmt.Sprint(out.Warnings), step)
}

func TestCacheMode_ComesFromTheBridgeConfiguration(t *testing.T) {
	file := filepath.Join(writeTree(t, t.TempDir(), map[string]string{"config": "cache: {mode: polling}"}), "config")
	out := run(t, detect.Options{BasePath: releasedBase, BridgeConfigFile: file})
	out.expect("Cache mode", "polling", "bridge configuration")
	_, bridge := bridgeOf(t, out.build(), "clouddriver")
	expectEqual(t, "variable", spinnaker.LiteralEnvValue(bridge, detect.CacheModeEnvVar), "")
	expectContains(t, out.read(render.UninstallFile), detect.CacheModeEnvVar)

	out = run(t, detect.Options{BasePath: releasedBase, BridgeConfigFile: file, CacheMode: "sql"})
	_, bridge = bridgeOf(t, out.build(), "clouddriver")
	expectEqual(t, "variable", spinnaker.LiteralEnvValue(bridge, detect.CacheModeEnvVar), "sql")
	expectContains(t, fmt.Sprint(out.Warnings), "overrides cache.mode")
}

func TestPolling_UsesClouddriversPasswordOnlyForItsDatabase(t *testing.T) {
	profile := strings.Replace(sqlProfile, "cache: {enabled: true}", "taskRepository: {enabled: true}", 1)
	cluster := fakeCluster{objects: halyardService(t, "spinnaker", "clouddriver", profile)}.start(t)
	out := run(t, detect.Options{Cluster: cluster})
	out.expect("Cache mode", "polling", "does not use its SQL cache")
	out.expect("Database", "cd_migrate@tcp(db.internal:3307)/cd", "sql.migration")
	expectEqual(t, "password", out.read("fairlead/secrets/fairlead-database/password"), "password-from-profile")

	_, err := Run(t.Context(), detect.Options{Cluster: cluster, DatabaseDSN: "postgres://cd_migrate@small/fairlead",
		Registry: testRegistry, OutputDir: t.TempDir()})
	expectContains(t, fmt.Sprint(err), "not Clouddriver's database", detect.PasswordFlagsHint)
}

func TestSQLMode_WarnsAboutAnotherDatabase(t *testing.T) {
	options := detect.Options{BasePath: releasedBase, DatabaseDSN: ownDSN, DatabasePasswordFile: passwordFile(t)}
	expectContains(t, fmt.Sprint(run(t, options).Warnings), "clouddriver at mariadb:3306", "fairlead at small:3306")
	options.CacheMode = "polling"
	if warnings := fmt.Sprint(run(t, options).Warnings); strings.Contains(warnings, "mariadb") {
		t.Errorf("polling mode warns about Clouddriver's database: %s", warnings)
	}
}

func TestDatabaseDSN_WithoutUserShowsItsOwnFormat(t *testing.T) {
	_, err := Run(t.Context(), detect.Options{BasePath: redisBase(t), DatabaseDSN: "postgres://small/fairlead",
		Registry: testRegistry, OutputDir: t.TempDir()})
	expectContains(t, fmt.Sprint(err), "has no user", detect.PostgresDSNFormat)
}
