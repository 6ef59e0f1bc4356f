package store

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/accountname"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
)

// Account is a row of fairlead_account. DeclarationJSON and ClusterInfoJSON are JSON, because bridges of different
// versions read the same row and each ignores the fields that it does not recognize.
type Account struct {
	Name string
	// DeclarationJSON is the agent's declaration of the account (fairlead.link.v1.Account). ClusterInfoJSON is the
	// cluster information that the agent reported (fairlead.link.v1.Facts).
	DeclarationJSON string
	ClusterInfoJSON string
	Agent           string
	// LastSeenAt is when the account's last session ended, in Unix milliseconds, or 0 if it had no session.
	LastSeenAt int64
	// RemovalInProgress is true while the cached rows of a removed account are being deleted.
	RemovalInProgress bool
	Revision          uint64
}

// selectAccounts selects the columns of accountFields. A condition must follow.
const selectAccounts = `SELECT name, declaration, facts, agent, last_seen, removing, revision FROM fairlead_account `

func accountFields(a *Account) []any {
	return []any{&a.Name, &a.DeclarationJSON, &a.ClusterInfoJSON, &a.Agent, &a.LastSeenAt, &a.RemovalInProgress,
		&a.Revision}
}

// FoldAccountName normalizes an account or group name, so that the names that Spinnaker cannot tell apart are equal.
// For an ASCII name, the result is the name in lowercase.
func FoldAccountName(name string) string {
	folded := accountname.Fold(name)
	if len(folded) > limits.AccountNameBytes {
		// Folding expands some characters, and the result must fit the column. No name contains a slash.
		return fmt.Sprintf("/%x", sha256.Sum256([]byte(folded)))
	}
	return folded
}

// AccountRevisions returns the revision of every account. An account that is being removed has revision 0.
func (s *Store) AccountRevisions(ctx context.Context) (map[string]uint64, error) {
	rows, err := s.db.QueryContext(ctx, accountRevisionsStmt.render("fairlead_account", "", 0))
	if err != nil {
		return nil, fmt.Errorf("cannot read account revisions: %w", err)
	}
	defer rows.Close()
	revisions := map[string]uint64{}
	for rows.Next() {
		var name string
		var removing bool
		var revision uint64
		if err := rows.Scan(&name, &removing, &revision); err != nil {
			return nil, err
		}
		if removing {
			revision = 0
		}
		revisions[name] = revision
	}
	return revisions, rows.Err()
}

// AccountHeader has the small columns of an Account. LastSeenAt can change without a new revision.
type AccountHeader struct {
	Name              string
	Revision          uint64
	LastSeenAt        int64
	RemovalInProgress bool
}

// ChangedAccounts returns the headers of the changed accounts that exist. The query uses the primary key.
func (s *Store) ChangedAccounts(ctx context.Context, changes Changes) ([]AccountHeader, error) {
	list, err := queryChanged(changes, "name", func(condition string, args []any) ([]AccountHeader, error) {
		return queryList(ctx, s, `SELECT name, revision, last_seen, removing FROM fairlead_account WHERE `+condition, args,
			func(h *AccountHeader) []any { return []any{&h.Name, &h.Revision, &h.LastSeenAt, &h.RemovalInProgress} })
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read account revisions: %w", err)
	}
	return list, nil
}

// AccountsDigest returns a checksum that changes whenever the result of AccountRevisions changes. The database computes
// it, so one row is transferred instead of thousands.
func (s *Store) AccountsDigest(ctx context.Context) (digest string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', COUNT(*), SUM(revision),
 SUM(CRC32(CONCAT_WS(' ', name, removing, revision)))) FROM fairlead_account FORCE INDEX (name_revision_idx)`).
		Scan(&digest)
	if err != nil {
		return "", fmt.Errorf("cannot read account revisions: %w", err)
	}
	return digest, nil
}

// Accounts returns the accounts with the given names. It skips names that do not exist.
func (s *Store) Accounts(ctx context.Context, names []string) ([]Account, error) {
	var list []Account
	for part := range slices.Chunk(names, 500) {
		query := statement{text: selectAccounts + `WHERE name IN ({list})`}.render("fairlead_account", "?", len(part))
		found, err := queryList(ctx, s, query, toArgs(part), accountFields)
		if err != nil {
			return nil, fmt.Errorf("cannot list accounts: %w", err)
		}
		list = append(list, found...)
	}
	return list, nil
}

// nextRevisionExpression is the SQL expression for an account's next revision. Revisions never decrease, even if an
// account is deleted and created again.
const nextRevisionExpression = "GREATEST(revision + 1, " + nowExpression + ")"

// AdmissionFunc decides whether a dynamic account may be stored in fairlead_account. It returns the reason for a
// rejection, or "" to admit the account.
//
// state is the account's state in fairlead_dynamic, or "" if it has no row there. listed is true if the account is
// already in fairlead_account.
type AdmissionFunc func(state string, listed bool) (reason string)

// AdmissionError reports that an AdmissionFunc rejected an account.
type AdmissionError struct{ Reason string }

func (r AdmissionError) Error() string { return r.Reason }

// checkAdmission returns an AdmissionError if the admission function rejects the account. If admission is nil, every
// account is accepted.
//
// The account's row in fairlead_dynamic stays locked until the transaction ends. A concurrent removal of the dynamic
// account therefore waits, and then sees the new row in fairlead_account.
func (s *Store) checkAdmission(ctx context.Context, tx *sql.Tx, name string, admission AdmissionFunc) error {
	if admission == nil {
		return nil
	}
	var state string
	var listed bool
	if err := tx.QueryRowContext(ctx, `SELECT state FROM fairlead_dynamic WHERE name = ? LOCK IN SHARE MODE`,
		name).Scan(&state); err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if err := tx.QueryRowContext(ctx, s.pick(
		`SELECT COUNT(*) > 0 FROM fairlead_account WHERE name = ? AND NOT removing FOR UPDATE`,
		`SELECT EXISTS (SELECT 1 FROM fairlead_account WHERE name = ? AND NOT removing FOR UPDATE)`),
		name).Scan(&listed); err != nil {
		return err
	}
	if reason := admission(state, listed); reason != "" {
		return AdmissionError{reason}
	}
	return nil
}

// ErrAccountChanged means that the stored account is not the one that a declaration was checked against.
var ErrAccountChanged = errors.New("another agent has declared the account concurrently")

// AccountPreconditions are optional checks that run in the transaction of PutAccount.
type AccountPreconditions struct {
	Admission AdmissionFunc
	// IsExpected reports whether the declaration may replace a row that exists and is not being removed.
	IsExpected func(stored Account) bool
	// AuditEntry, if set, must be stored too.
	AuditEntry *AuditEntry
}

// PutAccount stores an agent's declaration of an account and returns the account's whole row. If the account is
// being removed, PutAccount cancels the removal.
//
// It returns ErrNameConflict if an existing name differs only in case. It returns an AdmissionError or
// ErrAccountChanged if a precondition fails.
func (s *Store) PutAccount(ctx context.Context, name, declaration, agent string,
	checks AccountPreconditions) (row Account, err error) {
	// Agent replicas that start together declare the same new account concurrently. One transaction inserts the row.
	// The others fail with a duplicate key, and update the row when they retry.
	const maxAttempts = 5
	for range maxAttempts {
		row, err = s.putAccount(ctx, name, declaration, agent, checks)
		if !isDuplicateKey(err) {
			break
		}
		if other := s.conflictingName(ctx, name); other != "" {
			return Account{}, fmt.Errorf("%w: %q", ErrNameConflict, other)
		}
	}
	if rejected := (AdmissionError{}); errors.As(err, &rejected) {
		return Account{}, rejected
	}
	if err != nil {
		return Account{}, fmt.Errorf("cannot store account %q: %w", name, err)
	}
	return row, nil
}

func (s *Store) putAccount(ctx context.Context, name, declaration, agent string,
	checks AccountPreconditions) (row Account, err error) {
	err = s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		entry.add(AccountChanges, name)
		if err := s.checkAdmission(ctx, tx, name, checks.Admission); err != nil {
			return err
		}
		err := tx.QueryRowContext(ctx, selectAccounts+`WHERE name = ? FOR UPDATE`, name).Scan(accountFields(&row)...)
		switch {
		case errors.Is(err, sql.ErrNoRows):
			_, err = tx.ExecContext(ctx, `INSERT INTO fairlead_account
 (name, folded, declaration, facts, agent, last_seen, removing, revision)
 VALUES (?, ?, ?, '{}', ?, 0, FALSE, `+nowExpression+`)`, name, FoldAccountName(name), declaration, agent)
		case err != nil:
		case checks.IsExpected != nil && !row.RemovalInProgress && !checks.IsExpected(row):
			err = ErrAccountChanged
		default:
			_, err = tx.ExecContext(ctx, `UPDATE fairlead_account SET declaration = ?, agent = ?, removing = FALSE,
 revision = `+nextRevisionExpression+` WHERE name = ?`, declaration, agent, name)
		}
		if err != nil {
			return err
		}
		if err := checkNotReturned(ctx, tx, name); err != nil { // The bridge may not have seen the return yet.
			return err
		}
		if checks.AuditEntry != nil {
			if err := s.addAuditEntry(ctx, tx, *checks.AuditEntry); err != nil {
				return err
			}
		}
		return tx.QueryRowContext(ctx, selectAccounts+`WHERE name = ?`, name).Scan(accountFields(&row)...)
	})
	return row, err
}

// UpdateDeclaration replaces an account's declaration with the result of update, which may be called more than once.
// It reports whether the account exists. The statements use the primary key.
func (s *Store) UpdateDeclaration(ctx context.Context, name string,
	update func(Account) (string, error)) (found bool, err error) {
	err = s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		entry.add(AccountChanges, name)
		var row Account
		err := tx.QueryRowContext(ctx,
			selectAccounts+`WHERE name = ? AND NOT removing FOR UPDATE`, name).Scan(accountFields(&row)...)
		if err != nil {
			return err
		}
		declaration, err := update(row)
		if err != nil {
			return err
		}
		_, err = tx.ExecContext(ctx, `UPDATE fairlead_account SET declaration = ?, revision = `+nextRevisionExpression+
			` WHERE name = ?`, declaration, name)
		return err
	})
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot update account %q: %w", name, err)
	}
	return true, nil
}

// conflictingName returns the account whose name differs from name only in case. It returns "" if there is none or the
// query fails.
func (s *Store) conflictingName(ctx context.Context, name string) string {
	var existing string
	if err := s.db.QueryRowContext(ctx, `SELECT name FROM fairlead_account WHERE folded = ?`,
		FoldAccountName(name)).Scan(&existing); err != nil || existing == name {
		return ""
	}
	return existing
}

// PutClusterInfo stores the information that an agent reports about an account's cluster, and returns the account's
// whole row. For a removed account, it stores nothing and returns the zero value. If the row does not have the given
// revision, it is returned unchanged. Revision 0 matches every row.
func (s *Store) PutClusterInfo(ctx context.Context, name, clusterInfo string,
	revision uint64) (row Account, err error) {
	condition := "revision = ?"
	if revision == 0 {
		condition = "revision >= ?"
	}
	err = s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		entry.add(AccountChanges, name)
		if _, err := tx.ExecContext(ctx, `UPDATE fairlead_account SET facts = ?, revision = `+nextRevisionExpression+
			` WHERE name = ? AND NOT removing AND `+condition, clusterInfo, name, revision); err != nil {
			return err
		}
		err := tx.QueryRowContext(ctx,
			selectAccounts+`WHERE name = ? AND NOT removing FOR UPDATE`, name).Scan(accountFields(&row)...)
		if errors.Is(err, sql.ErrNoRows) {
			row, err = Account{}, nil
		}
		return err
	})
	if err != nil {
		return Account{}, fmt.Errorf("cannot store cluster information for account %q: %w", name, err)
	}
	return row, nil
}

// repairAccountSQL uses the primary key.
const repairAccountSQL = `UPDATE fairlead_account SET declaration = ?, facts = ?, agent = ?,
 revision = GREATEST(` + nextRevisionExpression + `, ?) WHERE name = ? AND revision = ? AND NOT removing`

// RepairAccount replaces a row that a restore has reverted, if the row still has a.Revision. The new revision is above
// lostRevision, so that every bridge loads it even if the database clock has gone back.
func (s *Store) RepairAccount(ctx context.Context, a Account, lostRevision uint64) error {
	_, err := s.execLogged(ctx, AccountChanges, []string{a.Name}, repairAccountSQL,
		a.DeclarationJSON, a.ClusterInfoJSON, a.Agent, lostRevision+1, a.Name, a.Revision)
	if err != nil {
		return fmt.Errorf("cannot repair account %q: %w", a.Name, err)
	}
	return nil
}

const markRemovingSQL = `UPDATE fairlead_account SET removing = TRUE, revision = ` + nextRevisionExpression +
	` WHERE name = ?`

// MarkAccountRemoving marks an account as being removed, which hides it from the account list. The row in
// fairlead_account remains until the account's cached rows are deleted. MarkAccountRemoving reports whether the account
// existed.
func (s *Store) MarkAccountRemoving(ctx context.Context, name string) (bool, error) {
	n, err := s.execLoggedDecision(ctx, AccountChanges, []string{name}, markRemovingSQL, name)
	if err != nil {
		return false, fmt.Errorf("cannot remove account %q: %w", name, err)
	}
	return n > 0, nil
}

// DeleteAccount deletes the row of an account that was marked with MarkAccountRemoving. It does nothing if an agent has
// declared the account again in the meantime.
func (s *Store) DeleteAccount(ctx context.Context, name string) error {
	const deleteSQL = `DELETE FROM fairlead_account WHERE name = ? AND removing`
	if _, err := s.execLogged(ctx, AccountChanges, []string{name}, deleteSQL, name); err != nil {
		return fmt.Errorf("cannot remove account %q: %w", name, err)
	}
	return nil
}

// ConflictingCachedNames returns the accounts that have rows in Clouddriver's cache and whose names differ from name
// only in case or accents. Searching the cache also finds accounts that are defined in Clouddriver's own configuration.
// table is the applications table. clustersTable identifies the accounts whose names were shortened.
func (s *Store) ConflictingCachedNames(ctx context.Context, table, clustersTable, name string) ([]string, error) {
	if s.isPostgres() { // No index there ignores case.
		names, err := s.CachedAccounts(ctx, table, clustersTable)
		return slices.DeleteFunc(names, func(other string) bool {
			return other == name || !accountname.Conflict(other, name)
		}), err
	}
	if _, complete := cats.AgentPrefix(name, ""); !complete {
		return s.conflictingShortenedNames(ctx, clustersTable, name)
	}
	agents, err := collectStrings(s.db.QueryContext(ctx, `SELECT DISTINCT agent FROM `+quoteIdentifier(table)+
		` WHERE agent LIKE ?`, likePrefix(name+"/")))
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot find accounts similar to %q in %s: %w", name, table, err)
	}
	var others []string
	for _, agent := range agents {
		if other, _, _ := strings.Cut(agent, "/"); other != name {
			others = append(others, other)
		}
	}
	return others, nil
}
