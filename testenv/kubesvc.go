package testenv

import (
	"context"
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/stdlib"
)

// KubesvcTables returns the statements that create the Armory Scale Agent's tables in Clouddriver's database. It covers
// the tables whose columns are documented. The column types are inferred from that documentation and have never been
// checked against a real installation.
func KubesvcTables() []string { return slices.Clone(kubesvcTables) }

var kubesvcTables = []string{
	`CREATE TABLE kubesvc_accounts (name varchar(255) NOT NULL, last_updated bigint, kube_version varchar(64), kube_host varchar(255), cert_fingerprint varchar(255),
		max_watch_age_seconds int, props json, zone_id varchar(255), dynamic bit(1) DEFAULT FALSE, status varchar(64), definition longtext, error_message text, failed_count int DEFAULT 0,
		connections int DEFAULT 0, PRIMARY KEY (name)) ENGINE=InnoDB`,
	`CREATE TABLE kubesvc_assignments (id bigint NOT NULL AUTO_INCREMENT, account_name varchar(255), cd_id varchar(255), agent_id varchar(255), connections int, caching bit(1), reachable bit(1),
		last_updated bigint, PRIMARY KEY (id), KEY agent_idx (agent_id)) ENGINE=InnoDB`,
	`CREATE TABLE kubesvc_cache (id varchar(352) NOT NULL, agent varchar(127), kind varchar(255), account varchar(255), application varchar(255), namespace varchar(255), last_updated bigint,
		body longtext, PRIMARY KEY (id)) ENGINE=InnoDB`,
	`CREATE TABLE kubesvc_cache_rel (rel1_id varchar(352) NOT NULL, rel2_id varchar(352) NOT NULL, rel1_type varchar(64), rel2_type varchar(64), last_updated bigint, PRIMARY KEY (rel1_id, rel2_id),
		CONSTRAINT fk_kubesvc_rel1 FOREIGN KEY (rel1_id) REFERENCES kubesvc_cache (id) ON DELETE CASCADE) ENGINE=InnoDB`,
	`CREATE TABLE kubesvc_resourceversion (id varchar(352) NOT NULL, account varchar(255), ns_group_kind varchar(255), resourceversion varchar(64), last_updated bigint, PRIMARY KEY (id)) ENGINE=InnoDB`,
	`CREATE TABLE kubesvc_ops_history (operation_id varchar(26) NOT NULL, start_time bigint, end_time bigint, total_duration_ms bigint, final_outcome varchar(64), account varchar(255),
		operation_type varchar(64), PRIMARY KEY (operation_id)) ENGINE=InnoDB`,
}

// KubesvcAccount is an account in the Armory Scale Agent's tables.
type KubesvcAccount struct {
	Name, Zone, Status, Agent string
	// Kubeconfig, if set, makes the account dynamic. ExtraFields are added to its definition.
	Kubeconfig  string
	ExtraFields map[string]any
}

// AddKubesvc inserts accounts into the Armory Scale Agent's tables, each with one cached resource.
func AddKubesvc(ctx context.Context, db *sql.DB, accounts ...KubesvcAccount) error {
	for i, a := range accounts {
		var definition any
		if a.Kubeconfig != "" {
			keys := map[string]any{"name": a.Name, "type": "kubernetes", "cacheThreads": 1,
				"kubeconfigContents": base64.StdEncoding.EncodeToString([]byte(a.Kubeconfig))}
			for key, value := range a.ExtraFields {
				keys[key] = value
			}
			text, err := json.Marshal(keys)
			if err != nil {
				return err
			}
			definition = string(text)
			if i%2 == 1 { // the encoding differs between Armory versions
				definition = base64.StdEncoding.EncodeToString(text)
			}
		}
		object := "kubernetes.v2:infrastructure:configMap:" + a.Name + ":default:settings"
		for _, s := range []struct {
			statement string
			arguments []any
		}{
			{`INSERT INTO kubesvc_accounts VALUES (?, 1732464000000, 'v1.30.2', 'https://10.0.0.1', 'SHA256:00', 300, '{"permissions":{}}', ?, ?, ?, ?, NULL, 0, 1)`, []any{a.Name, a.Zone, a.Kubeconfig != "", a.Status, definition}},
			{`INSERT INTO kubesvc_assignments (account_name, cd_id, agent_id, connections, caching, reachable, last_updated) VALUES (?, 'cd-0', ?, 1, TRUE, TRUE, 1732464000000)`, []any{a.Name, a.Agent}},
			{`INSERT INTO kubesvc_cache VALUES (?, ?, 'configMap', ?, NULL, 'default', 1732464000000, '{}')`,
				[]any{object, a.Agent, a.Name}},
			{`INSERT INTO kubesvc_cache_rel VALUES (?, 'none', 'configMap', 'application', 1732464000000)`,
				[]any{object}},
		} {
			if _, err := db.ExecContext(ctx, s.statement, s.arguments...); err != nil {
				return fmt.Errorf("account %s of the Armory Scale Agent: %w", a.Name, err)
			}
		}
	}
	return nil
}

// KubesvcChecksums returns the checksum and the definition of each of the Armory Scale Agent's tables.
func KubesvcChecksums(ctx context.Context, db *sql.DB) (string, error) {
	var all strings.Builder
	for _, statement := range kubesvcTables {
		table, _, _ := strings.Cut(strings.TrimPrefix(statement, "CREATE TABLE "), " ")
		if _, isPostgres := db.Driver().(*stdlib.Driver); isPostgres {
			// As JSON, each row includes the names of its columns.
			var sum string
			if err := db.QueryRowContext(ctx, "SELECT md5(COALESCE(string_agg(to_json(t)::text, '' ORDER BY t::text), '')) "+
				"FROM "+table+" t").Scan(&sum); err != nil {
				return "", err
			}
			fmt.Fprintf(&all, "%s %s\n", table, sum)
			continue
		}
		var name, ddl string
		var sum sql.NullInt64
		if err := errors.Join(db.QueryRowContext(ctx, "CHECKSUM TABLE "+table).Scan(&name, &sum),
			db.QueryRowContext(ctx, "SHOW CREATE TABLE "+table).Scan(&name, &ddl)); err != nil {
			return "", err
		}
		fmt.Fprintf(&all, "%s %d\n%s\n", table, sum.Int64, ddl)
	}
	return all.String(), nil
}
