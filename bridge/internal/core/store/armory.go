package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// ArmoryAccount is an account in kubesvc_accounts, the Armory Scale Agent's table. Fairlead never writes to a kubesvc_
// table.
type ArmoryAccount struct {
	Name string
	// IsDynamic is true if the account was assigned at run time, and false if it comes from an agent configuration
	// file.
	IsDynamic bool
	// Status is empty if the table's schema version has no status column.
	Status, Zone string
	// Definition is the account with its credentials, in the Armory Scale Agent's format. Properties are what an agent
	// reported about the account.
	Definition, Properties                         []byte
	APIServerHost, KubernetesVersion, ErrorMessage string
	// Agents are the agents that the account is assigned to: the caching agent first, and then the others sorted by ID.
	Agents []string
	// SchemaMismatch describes how the columns of kubesvc_accounts differ from the columns in Armory's documentation.
	// It is empty if they match.
	SchemaMismatch string
}

// These are the columns of kubesvc_accounts in Armory's documentation, except for the column "name".
var (
	armoryUsedColumns = []string{"dynamic", "status", "zone_id", "definition", "props", "kube_host", "kube_version",
		"error_message"}
	armoryIgnoredColumns = []string{"last_updated", "cert_fingerprint", "max_watch_age_seconds", "failed_count",
		"connections"}
)

// describeSchemaMismatch describes how the given columns of kubesvc_accounts differ from the columns in Armory's
// documentation. The result includes no column values, because any value may be a credential.
func describeSchemaMismatch(columns []string) string {
	var problems []string
	report := func(prefix string, all, except []string) {
		if rest := slices.DeleteFunc(slices.Sorted(slices.Values(all)), func(c string) bool {
			return slices.Contains(except, c)
		}); len(rest) > 0 {
			problems = append(problems, prefix+strings.Join(rest, ", "))
		}
	}
	report("is missing the columns ", armoryUsedColumns, columns)
	report("has the unrecognized columns ", columns, slices.Concat([]string{"name"}, armoryUsedColumns,
		armoryIgnoredColumns))
	return strings.Join(problems, "; and ")
}

// armoryPageSize is how many accounts one query reads. Each account may include a kubeconfig.
const armoryPageSize = 500

// ArmoryAccounts lists the Armory Scale Agent's accounts, sorted by name. It returns nil if the tables do not exist. If
// an older Armory version lacks a column, the corresponding field is empty.
func (s *Store) ArmoryAccounts(ctx context.Context) ([]ArmoryAccount, error) {
	columns, err := collectStrings(s.db.QueryContext(ctx,
		`SELECT LOWER(column_name) FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name = 'kubesvc_accounts'`))
	if err != nil || len(columns) == 0 {
		return nil, err
	}
	if !slices.Contains(columns, "name") {
		return nil, fmt.Errorf("cannot read Armory Scale Agent accounts: kubesvc_accounts has no \"name\" column (found %s)",
			strings.Join(columns, ", "))
	}
	selected := []string{"name"}
	for _, c := range armoryUsedColumns {
		if !slices.Contains(columns, c) {
			c = "NULL"
		}
		selected = append(selected, c)
	}
	query := `SELECT ` + strings.Join(selected, ", ") + ` FROM kubesvc_accounts WHERE name > ? ORDER BY name LIMIT ?`
	mismatch := describeSchemaMismatch(columns)
	var list []ArmoryAccount
	for after, full := "", true; full; {
		n := len(list)
		if err := s.eachRow(ctx, query, []any{after, armoryPageSize}, func(rows *sql.Rows) error {
			var name, status, zone, host, version, reason sql.NullString
			var dynamic []byte
			a := ArmoryAccount{SchemaMismatch: mismatch}
			err := rows.Scan(&name, &dynamic, &status, &zone, &a.Definition, &a.Properties, &host, &version, &reason)
			a.Name, a.IsDynamic, a.Status, a.Zone, a.APIServerHost, a.KubernetesVersion, a.ErrorMessage = name.String,
				parseSQLBool(dynamic), status.String, zone.String, host.String, version.String, reason.String
			list = append(list, a)
			return err
		}); err != nil {
			return nil, fmt.Errorf("cannot read Armory Scale Agent accounts (kubesvc_accounts): %w", err)
		}
		if full = len(list)-n == armoryPageSize; full {
			after = list[len(list)-1].Name
		}
	}
	return list, s.addArmoryAgents(ctx, list)
}

// parseSQLBool parses a boolean stored as a bit, number or text.
func parseSQLBool(value []byte) bool {
	switch text := strings.ToLower(strings.TrimSpace(string(value))); text {
	case "", "0", "\x00", "false", "no", "n", "f":
		return false
	}
	return true
}

// ArmoryAccountNames lists the names of the Armory Scale Agent's accounts.
func (s *Store) ArmoryAccountNames(ctx context.Context) ([]string, error) {
	names, err := collectStrings(s.db.QueryContext(ctx, `SELECT name FROM kubesvc_accounts WHERE name IS NOT NULL`))
	if IsNoTable(err) || isNoColumn(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read Armory Scale Agent accounts (kubesvc_accounts): %w", err)
	}
	return names, nil
}

// AccountsServedByArmory returns the subset of accounts that are active in the Armory Scale Agent. The result is empty
// unless the Armory Scale Agent's plugin is running. On PostgreSQL, ActiveArmoryTables can miss a running plugin, so
// the plugin is assumed to be running.
func (s *Store) AccountsServedByArmory(ctx context.Context, accounts []string) (map[string]bool, error) {
	served := map[string]bool{}
	for part := range slices.Chunk(accounts, maxStatementRows) {
		names, err := s.filterActiveInArmory(ctx, part)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			served[name] = true
		}
	}
	if len(served) == 0 || !s.RecordsWriteTimes() {
		return served, nil
	}
	running, err := s.ActiveArmoryTables(ctx)
	if err != nil {
		return nil, fmt.Errorf("cannot determine whether the Armory Scale Agent plugin is running: %w", err)
	}
	if len(running) == 0 {
		clear(served)
	}
	return served, nil
}

// filterActiveInArmory returns the subset of accounts that are active in the Armory Scale Agent. Earlier versions have
// no status column, so all their accounts count as active.
func (s *Store) filterActiveInArmory(ctx context.Context, accounts []string) ([]string, error) {
	query := `SELECT name FROM kubesvc_accounts WHERE name IN (` + strings.Repeat(",?", len(accounts))[1:] + `)`
	names, err := collectStrings(s.db.QueryContext(ctx, query+
		` AND (status IS NULL OR status IN ('', 'ACTIVE', 'ACTIVATING', 'TO_MIGRATE'))`, toArgs(accounts)...))
	if isNoColumn(err) {
		names, err = collectStrings(s.db.QueryContext(ctx, query, toArgs(accounts)...))
	}
	if IsNoTable(err) || isNoColumn(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read Armory Scale Agent accounts (kubesvc_accounts): %w", err)
	}
	return names, nil
}

// addArmoryAgents sets the Agents field of each account in list from kubesvc_assignments.
func (s *Store) addArmoryAgents(ctx context.Context, list []ArmoryAccount) error {
	agents := map[string][]string{}
	err := s.eachRow(ctx,
		`SELECT account_name, agent_id FROM kubesvc_assignments ORDER BY account_name, caching DESC, agent_id`, nil,
		func(rows *sql.Rows) error {
			var account, agent sql.NullString
			err := rows.Scan(&account, &agent)
			if !slices.Contains(agents[account.String], agent.String) {
				agents[account.String] = append(agents[account.String], agent.String)
			}
			return err
		})
	// Ignore a missing table or column, because the list of assigned agents is only informational.
	if err != nil && !IsNoTable(err) && !isNoColumn(err) {
		return fmt.Errorf("cannot read Armory Scale Agent assignments (kubesvc_assignments): %w", err)
	}
	for i := range list {
		list[i].Agents = agents[list[i].Name]
	}
	return nil
}

// ActiveArmoryTables lists the tables of the Armory Scale Agent's plugin that the server reports as written within the
// last ten minutes.
func (s *Store) ActiveArmoryTables(ctx context.Context) ([]string, error) {
	return s.queryActiveArmoryTables(ctx)
}

// RecordsWriteTimes reports whether the server records when a table was written. If not, ActiveArmoryTables can miss a
// running plugin.
func (s *Store) RecordsWriteTimes() bool { return !s.isPostgres() }

// CachedAccounts returns the sorted names of the Kubernetes accounts that have rows in the applications table, whether
// Fairlead or Clouddriver wrote them. clustersTable identifies the accounts whose names were shortened.
func (s *Store) CachedAccounts(ctx context.Context, table, clustersTable string) ([]string, error) {
	agents, err := s.CachingAgents(ctx, table, false)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, agent := range agents {
		if !strings.Contains(agent, "/Kubernetes") && !s.dialect.MayBeShortened(agent) {
			continue
		}
		name, err := s.AccountOfCachingAgent(ctx, clustersTable, agent, false)
		if err != nil {
			return nil, err
		}
		if name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
