package doctor

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// SeparateDatabaseFix is the remedy for two installations in one database.
const SeparateDatabaseFix = "give each Spinnaker a separate database " +
	"(docs/reference/databases.md#several-spinnakers), because " +
	"installations that share a database and a key can deploy to each other's clusters"

// FindOtherInstallation explains a key file that cannot decrypt the database. It returns a finding if the database has
// the cache of another table namespace, and no bridge has ever used the configured one.
//
// Only a wrong key makes that conclusive. With the right key, the installation may be changing its table namespace.
func FindOtherInstallation(ctx context.Context, cfg *config.Config, s *store.Store) (Finding, bool) {
	if cfg.Cache.IsPolling() {
		return Finding{}, false
	}
	namespace := cfg.Cache.TableNamespace
	others, err := s.OtherTableNamespaces(ctx, namespace)
	if err != nil || len(others) == 0 {
		return Finding{}, false
	}
	markerTable := s.Dialect().TableName(namespace, store.MarkerType, false)
	if existing, err := s.ExistingTables(ctx, []string{markerTable}); err != nil || len(existing) > 0 {
		return Finding{}, false
	}

	return Finding{Check: CheckKeyFile, Level: Fault, Code: reasoncode.Mismatch,
		Text: fmt.Sprintf("another installation uses this database: %s has a CA that was encrypted with a different "+
			"key, and a cache in the table namespaces %q, but this bridge's cache.tableNamespace is %q",
			s.Address(), others, namespace),
		Fix: SeparateDatabaseFix + ". If this bridge belongs to that installation, correct cache.tableNamespace"}, true
}
