package bridge_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge"
	"github.com/fairlead/fairlead/bridge/internal/bridgetest"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	otherInstallation = "another installation uses this database"
	sameKeyAdvice     = "same key file"
	namespaceConflict = "bridges on this database use different table namespaces"
)

func TestWrongKey_DistinguishesAnotherInstallation(t *testing.T) {
	t.Parallel()
	server := storetest.Start(t)
	for name, test := range map[string]struct {
		tables              []string
		namespace, mode     string
		isOtherInstallation bool
	}{
		"a second Spinnaker": {
			tables: []string{"applications", "staging_applications"}, namespace: "staging", isOtherInstallation: true},
		"a second Spinnaker without a namespace": {
			tables: []string{"prod_applications", "prod_fairleadmarker"}, isOtherInstallation: true},
		"the only Spinnaker": {
			tables: []string{"blue_applications"}, namespace: "blue"},
		"the namespace has changed earlier": {
			tables: []string{"applications", "blue_applications", "blue_fairleadmarker"}, namespace: "blue"},
		"polling mode has no namespace": {
			tables: []string{"blue_applications"}, mode: "polling"},
	} {
		t.Run(name, func(t *testing.T) {
			d := server.NewMigratedDatabase(t)
			first := bridgetest.Run(t, bridgetest.NewConfig(t, d.DSN))
			first.WaitForReady()
			must.NoError(t, first.Stop())
			for _, table := range test.tables {
				d.Exec(t, "CREATE TABLE IF NOT EXISTS cats_v1_"+table+" (id int)")
			}

			c := bridgetest.NewConfig(t, d.DSN)
			c.Cache.TableNamespace = test.namespace
			c.Cache.Mode = test.mode
			for source, text := range explainFailedStart(t, c) {
				isReported := strings.Contains(text, otherInstallation+":")
				advisesSameKey := strings.Contains(text, sameKeyAdvice) ||
					strings.Contains(text, "#lost-encryption-key")
				if isReported != test.isOtherInstallation || advisesSameKey == test.isOtherInstallation {
					t.Errorf("%s has the wrong cause or fix: %s", source, text)
				}
				if !strings.Contains(text, "separate database") {
					t.Errorf("%s does not require separate databases: %s", source, text)
				}
			}
		})
	}
}

// explainFailedStart returns the error of a bridge that does not start, and the doctor's first finding.
func explainFailedStart(t *testing.T, c *config.Config) map[string]string {
	t.Helper()
	b, err := bridge.New(c, "test", slog.New(slog.DiscardHandler))
	must.NoError(t, err)
	if err = b.Run(t.Context()); err == nil {
		t.Fatal("the bridge has started")
	}
	return map[string]string{
		"the error":  err.Error(),
		"the doctor": bridge.DiagnoseOffline(t.Context(), c, nil)[0].String(),
	}
}

// A rolling update of cache.tableNamespace looks like a second Spinnaker that has copied the key, until it ends.
func TestTableNamespace_ConflictIsReportedWhileItLasts(t *testing.T) {
	t.Parallel()
	dsn := storetest.Migrated(t).DSN
	previous := bridgetest.Run(t, bridgetest.NewConfig(t, dsn))
	previous.WaitForReady()
	start := func(name, namespace, mode string) *bridgetest.Bridge {
		c := bridgetest.NewConfig(t, dsn)
		c.Name = name
		c.KeyFile = previous.Config.KeyFile
		c.Cache.TableNamespace = namespace
		c.Cache.Mode = mode
		b := bridgetest.Run(t, c)
		b.WaitForReady()
		return b
	}

	start("polling", "", "polling")
	next := start("next", "blue", "sql")
	awaitProblem(previous, namespaceConflict, true)
	awaitProblem(next, namespaceConflict, true)

	must.NoError(t, previous.Stop())
	awaitProblem(next, namespaceConflict, false)

	must.NoError(t, next.Stop())
	awaitProblem(start("after-a-stop", "green", "sql"), namespaceConflict, false)
}
