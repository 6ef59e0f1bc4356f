package store

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"
)

// PutBuiltInReport replaces the built-in accounts of a Clouddriver replica, and deletes the reports that are older than
// ttl. Only a new report deletes old ones, so the names stay known while Clouddriver is down.
func (s *Store) PutBuiltInReport(ctx context.Context, replica, accountsJSON string, ttl time.Duration) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_builtin (replica, digest, reported_at, accounts)
 VALUES (?, ?, `+nowExpression+`, ?)
 ON DUPLICATE KEY UPDATE digest = VALUES(digest), reported_at = VALUES(reported_at), accounts = VALUES(accounts)`,
		replica, BuiltInReportDigest(accountsJSON), accountsJSON)
	if err == nil {
		_, err = s.db.ExecContext(ctx, `DELETE FROM fairlead_builtin WHERE reported_at < `+nowExpression+` - ?`,
			ttl.Milliseconds())
	}
	if err != nil {
		return fmt.Errorf("cannot store Clouddriver's built-in accounts: %w", err)
	}
	return nil
}

// BuiltInReportDigest returns the digest with which a report is stored.
func BuiltInReportDigest(accountsJSON string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(accountsJSON)))
}

// RenewBuiltInReport updates the time of a replica's report, and reports whether a report with this digest is stored.
// It uses the primary key.
func (s *Store) RenewBuiltInReport(ctx context.Context, replica, digest string) (bool, error) {
	result, err := s.db.ExecContext(ctx, `UPDATE fairlead_builtin SET reported_at = `+nowExpression+`
 WHERE replica = ? AND digest = ?`, replica, digest)
	if err != nil {
		return false, fmt.Errorf("cannot renew the report of Clouddriver's built-in accounts: %w", err)
	}
	count, err := result.RowsAffected()
	return count > 0, err
}

// BuiltInReplica is the last report of a Clouddriver replica. Its times are those of the database.
type BuiltInReplica struct {
	Digest       string
	AccountsJSON string
	ReportedAt   time.Time
	ReadAt       time.Time
}

// BuiltInReplicas returns all reports. It reads AccountsJSON only if withAccounts is true.
func (s *Store) BuiltInReplicas(ctx context.Context, withAccounts bool) ([]BuiltInReplica, error) {
	accounts := "''"
	if withAccounts {
		accounts = "accounts"
	}
	rows, err := s.db.QueryContext(ctx, `SELECT digest, `+accounts+`, reported_at, `+nowExpression+`
 FROM fairlead_builtin ORDER BY replica`)
	if err != nil {
		return nil, fmt.Errorf("cannot read Clouddriver's built-in accounts: %w", err)
	}
	defer rows.Close()

	var replicas []BuiltInReplica
	for rows.Next() {
		var r BuiltInReplica
		var reportedAt, readAt int64
		if err := rows.Scan(&r.Digest, &r.AccountsJSON, &reportedAt, &readAt); err != nil {
			return nil, err
		}
		r.ReportedAt = time.UnixMilli(reportedAt)
		r.ReadAt = time.UnixMilli(readAt)
		replicas = append(replicas, r)
	}
	return replicas, rows.Err()
}

// BuiltInReportsDigest returns a text that changes whenever the reported accounts change. It is empty if there is no
// report. The table has one row for each Clouddriver replica.
func (s *Store) BuiltInReportsDigest(ctx context.Context) (string, error) {
	digests, err := collectStrings(s.db.QueryContext(ctx, `SELECT DISTINCT digest FROM fairlead_builtin ORDER BY digest`))
	if err != nil {
		return "", fmt.Errorf("cannot read Clouddriver's built-in accounts: %w", err)
	}
	return strings.Join(digests, " "), nil
}

// BuiltInReports returns the JSON of each replica's report.
func (s *Store) BuiltInReports(ctx context.Context) ([]string, error) {
	reports, err := collectStrings(s.db.QueryContext(ctx, `SELECT accounts FROM fairlead_builtin ORDER BY replica`))
	if err != nil {
		return nil, fmt.Errorf("cannot read Clouddriver's built-in accounts: %w", err)
	}
	return reports, nil
}

// FindClouddriverAccount returns the account of any provider in Clouddriver's account storage that has name, ignoring
// case. provider is empty if there is none, or if the bridge has no access to the table. On MySQL, the query uses the
// primary key.
func (s *Store) FindClouddriverAccount(ctx context.Context, name string) (a ClouddriverAccount, provider string,
	err error) {
	err = s.db.QueryRowContext(ctx, `SELECT id, type, body FROM accounts WHERE `+
		s.pick("id = ?", "lower(id) = lower(?)")+` ORDER BY id = ? DESC LIMIT 1`, name, name).
		Scan(&a.Name, &provider, &a.Body)
	if err == nil || errors.Is(err, sql.ErrNoRows) || IsNoTable(err) || isPrivilegeDenied(err) ||
		hasState(err, stateInsufficientPrivilege) {
		return a, provider, nil
	}
	return a, "", fmt.Errorf("account %q in Clouddriver's storage: %w", name, err)
}

// agentApplicationPattern matches the body of an application's row that an agent wrote: the name is its only attribute.
// Clouddriver always adds the attribute cacheExpiry, which is a number.
const agentApplicationPattern = `{"attributes":{"name":"%"},"id":%`

// IsCachedByClouddriver reports whether the application table has rows that Clouddriver wrote for a Kubernetes account
// that no agent has ever attached. It ignores the rows of agents, which can outlast their fence when the database is
// restored. It uses the index on the column "agent".
func (s *Store) IsCachedByClouddriver(ctx context.Context, table, name string) (cached bool, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM `+quoteIdentifier(table)+`
 WHERE agent LIKE ? AND COALESCE(body, '') NOT LIKE ?) AND NOT EXISTS (SELECT 1 FROM fairlead_fence WHERE account = ?)`,
		likePrefix(name+"/Kubernetes"), agentApplicationPattern, name).Scan(&cached)
	if err != nil && !IsNoTable(err) {
		return false, fmt.Errorf("cannot find the rows of account %q in %s: %w", name, table, err)
	}
	return cached, nil
}
