package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// DynamicChanges has the names of the dynamic accounts whose version or assignment results have changed.
const DynamicChanges ChangeKind = "dynamic"

// DynamicAccount is a row of fairlead_dynamic without its kubeconfig. Times are Unix milliseconds, by the database's
// clock.
type DynamicAccount struct {
	Name, State                    string
	Zone, Placement, Agent, Source string
	// ImportedFrom identifies the Clouddriver account from which this account was imported, and the version that was
	// imported. It is empty if the account is not kept in sync with a Clouddriver account.
	ImportedFrom                     string
	Labels                           map[string]string
	Definition                       string
	Revision, Version                uint64
	Attempt, FailureCount            int
	FailedPlacements                 []string
	Reason                           string
	DueAt, CreatedAt, StateChangedAt int64
	// ReasonCode is the code of Reason.
	ReasonCode reasoncode.Code
	// PreviousRevision is the revision that agents served before the last change. It is 0 if there is no such revision,
	// and is reset to 0 once an agent serves the current revision.
	//
	// EncryptedPreviousRevision is the encrypted content of PreviousRevision. If the field is nil, UpdateDynamicAccount
	// keeps the stored content. Queries leave the field nil; use PreviousDefinitions to read the content.
	PreviousRevision          uint64
	EncryptedPreviousRevision []byte
	// IsProgressOnly is true if a bridge would repeat this update, so that a failover may lose it. It is not stored.
	IsProgressOnly bool
}

// ErrNameExists means that a dynamic account with the same name already exists.
var ErrNameExists = errors.New("the name already exists")

// KubeconfigSecretPrefix, followed by an account name, is the secret name of a dynamic account's encrypted kubeconfig.
const KubeconfigSecretPrefix = "kubeconfig/"

// PreviousRevisionSecretPrefix, followed by an account name, is the secret name of a dynamic account's encrypted
// previous revision.
const PreviousRevisionSecretPrefix = "former/"

// NowMillis returns the database's current time in Unix milliseconds.
func (s *Store) NowMillis(ctx context.Context) (clock int64, err error) {
	if err := s.db.QueryRowContext(ctx, `SELECT `+nowExpression).Scan(&clock); err != nil {
		return 0, fmt.Errorf("cannot read the database clock: %w", err)
	}
	return clock, nil
}

// DynamicAccountVersions returns the version of every dynamic account, and the database's current time. The query uses
// the index version_idx.
func (s *Store) DynamicAccountVersions(ctx context.Context) (versions map[string]uint64, clock int64, err error) {
	if clock, err = s.NowMillis(ctx); err != nil {
		return nil, 0, err
	}
	rows, err := s.db.QueryContext(ctx, `SELECT name, version FROM fairlead_dynamic`)
	if err != nil {
		return nil, 0, fmt.Errorf("cannot read dynamic account versions: %w", err)
	}
	versions, err = scanMap[uint64](rows)
	return versions, clock, err
}

// DynamicAccountsDigest returns a checksum that changes whenever the result of DynamicAccountVersions or
// AssignmentResults changes. The database computes it, so only one row is transferred.
func (s *Store) DynamicAccountsDigest(ctx context.Context) (digest string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', d.n, d.total, a.latest) FROM
 (SELECT COUNT(*) n, SUM(CRC32(CONCAT_WS(' ', name, version))) total FROM fairlead_dynamic) d,
 (SELECT MAX(at) latest FROM fairlead_answer) a`).Scan(&digest)
	if err != nil {
		return "", fmt.Errorf("cannot read dynamic account versions: %w", err)
	}
	return digest, nil
}

const dynamicColumns = "name, state, zone, place, agent, source, origin, labels, definition, revision, version, attempt, failures, tried, reason, due, created, changed, former, reason_code"

// DynamicAccounts returns the dynamic accounts with the given names, sorted by name. The query uses the primary key.
func (s *Store) DynamicAccounts(ctx context.Context, names []string) ([]DynamicAccount, error) {
	var list []DynamicAccount
	for part := range slices.Chunk(names, maxStatementRows) {
		err := s.eachRow(ctx, `SELECT `+dynamicColumns+` FROM fairlead_dynamic WHERE name IN (`+
			strings.Repeat(",?", len(part))[1:]+`) ORDER BY name`, toArgs(part),
			func(rows *sql.Rows) error {
				d, err := scanDynamicAccount(rows)
				list = append(list, d)
				return err
			})
		if err != nil {
			return nil, fmt.Errorf("cannot list dynamic accounts: %w", err)
		}
	}
	return list, nil
}

func scanDynamicAccount(row interface{ Scan(...any) error }) (DynamicAccount, error) {
	var d DynamicAccount
	var labels, failedPlacements string
	var code sql.NullString
	if err := row.Scan(&d.Name, &d.State, &d.Zone, &d.Placement, &d.Agent, &d.Source, &d.ImportedFrom, &labels,
		&d.Definition, &d.Revision, &d.Version, &d.Attempt, &d.FailureCount, &failedPlacements, &d.Reason,
		&d.DueAt, &d.CreatedAt, &d.StateChangedAt, &d.PreviousRevision, &code); err != nil {
		return d, err
	}
	d.ReasonCode = decodeReasonCode(code, d.Reason)
	return d, errors.Join(json.Unmarshal([]byte(labels), &d.Labels), json.Unmarshal([]byte(failedPlacements),
		&d.FailedPlacements))
}

// EncryptedKubeconfigs returns the encrypted kubeconfigs of dynamic accounts, and the revision that each belongs to.
func (s *Store) EncryptedKubeconfigs(ctx context.Context, names []string) (encrypted map[string][]byte,
	revisions map[string]uint64, err error) {
	encrypted, revisions = map[string][]byte{}, map[string]uint64{}
	for part := range slices.Chunk(names, 100) { // Use small batches, because kubeconfigs may be large.
		err := s.eachRow(ctx, `SELECT name, revision, sealed FROM fairlead_dynamic WHERE name IN (`+
			strings.Repeat(",?", len(part))[1:]+`)`, toArgs(part), func(rows *sql.Rows) error {
			var name string
			var revision uint64
			var content []byte
			err := rows.Scan(&name, &revision, &content)
			encrypted[name], revisions[name] = content, revision
			return err
		})
		if err != nil {
			return nil, nil, fmt.Errorf("cannot read kubeconfigs: %w", err)
		}
	}
	return encrypted, revisions, nil
}

// PreviousDefinitions returns the encrypted definitions and kubeconfigs that agents served before each account's last
// change.
func (s *Store) PreviousDefinitions(ctx context.Context, names []string) (map[string][]byte, error) {
	encrypted := map[string][]byte{}
	for part := range slices.Chunk(names, 100) { // Use small batches, because kubeconfigs may be large.
		err := s.eachRow(ctx, `SELECT name, former_sealed FROM fairlead_dynamic WHERE former <> 0 AND name IN (`+
			strings.Repeat(",?", len(part))[1:]+`)`, toArgs(part), func(rows *sql.Rows) error {
			var name string
			var content []byte
			err := rows.Scan(&name, &content)
			encrypted[name] = content
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("cannot read previous kubeconfigs: %w", err)
		}
	}
	return encrypted, nil
}

// dueAtExpression is the SQL expression for the current time plus a delay in milliseconds. It evaluates to 0 if the
// delay is negative. The delay must be passed twice.
const dueAtExpression = "IF(? < 0, 0, " + nowExpression + " + ?)"

// CreateDynamicAccount stores a new dynamic account. It sets DueAt to dueInMillis from now, or to 0 (never) if
// dueInMillis is negative. The database sets the other times, the version and the revision.
//
// It returns ErrNameExists if the name exists, and ErrNameConflict if an existing name differs only in case.
func (s *Store) CreateDynamicAccount(ctx context.Context, d DynamicAccount, encrypted []byte,
	dueInMillis int64) (version uint64, err error) {
	labels, failedPlacements, err := marshalJSONColumns(d)
	if err != nil {
		return 0, err
	}
	_, err = s.execLoggedDecision(ctx, DynamicChanges, []string{d.Name},
		`INSERT INTO fairlead_dynamic (name, folded, state, zone, place, agent, source, origin, labels, definition, sealed, revision, version, attempt, failures, tried, reason, due, created, changed)
 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`, ?, ?, ?, ?, `+dueAtExpression+`, `+nowExpression+`, `+nowExpression+`)`,
		d.Name, FoldAccountName(d.Name), d.State, d.Zone, d.Placement, d.Agent, d.Source, d.ImportedFrom, labels,
		d.Definition, encrypted, d.Attempt, d.FailureCount, failedPlacements, d.Reason, dueInMillis, dueInMillis)
	if isDuplicateKey(err) {
		found, readErr := s.DynamicAccounts(ctx, []string{d.Name})
		if readErr != nil {
			return 0, readErr
		}
		if len(found) == 0 {
			return 0, ErrNameConflict
		}
		return 0, ErrNameExists
	}
	if err != nil {
		return 0, fmt.Errorf("cannot store dynamic account %q: %w", d.Name, err)
	}
	err = s.db.QueryRowContext(ctx, `SELECT version FROM fairlead_dynamic WHERE name = ?`, d.Name).Scan(&version)
	return version, err
}

func marshalJSONColumns(d DynamicAccount) (labels, failedPlacements string, err error) {
	if d.Labels == nil {
		d.Labels = map[string]string{}
	}
	if d.FailedPlacements == nil {
		d.FailedPlacements = []string{}
	}
	l, err := json.Marshal(d.Labels)
	if err != nil {
		return "", "", err
	}
	t, err := json.Marshal(d.FailedPlacements)
	return string(l), string(t), err
}

// UpdateDynamicAccount updates a dynamic account if its stored version is still d.Version, and reports whether it did.
// encrypted is the new encrypted kubeconfig, or nil to keep the stored kubeconfig.
func (s *Store) UpdateDynamicAccount(ctx context.Context, d DynamicAccount, encrypted []byte, dueInMillis int64,
	stateChanged bool) (bool, error) {
	labels, failedPlacements, err := marshalJSONColumns(d)
	if err != nil {
		return false, err
	}
	set := `state = ?, zone = ?, place = ?, agent = ?, source = ?, origin = ?, labels = ?, definition = ?, revision = ?, version = version + 1, attempt = ?, failures = ?, tried = ?, reason = ?, reason_code = ?, former = ?, due = ` + dueAtExpression
	args := []any{d.State, d.Zone, d.Placement, d.Agent, d.Source, d.ImportedFrom, labels, d.Definition, d.Revision,
		d.Attempt, d.FailureCount, failedPlacements, d.Reason, encodeReasonCode(d.ReasonCode, d.Reason),
		d.PreviousRevision, dueInMillis, dueInMillis}
	if stateChanged {
		set += `, changed = ` + nowExpression
	}
	if d.PreviousRevision == 0 || d.EncryptedPreviousRevision != nil {
		set, args = set+`, former_sealed = ?`, append(args, d.EncryptedPreviousRevision)
	}
	if encrypted != nil {
		set, args = set+`, sealed = ?`, append(args, encrypted)
	}
	exec := s.execLoggedDecision
	if d.IsProgressOnly {
		exec = s.execLogged
	}
	n, err := exec(ctx, DynamicChanges, []string{d.Name},
		`UPDATE fairlead_dynamic SET `+set+` WHERE name = ? AND version = ?`,
		append(args, d.Name, d.Version)...)
	if err != nil {
		return false, fmt.Errorf("cannot store dynamic account %q: %w", d.Name, err)
	}
	return n > 0, nil
}

// DeleteDynamicAccount deletes a dynamic account if it still has the given version, and reports whether it did.
func (s *Store) DeleteDynamicAccount(ctx context.Context, name string, version uint64) (bool, error) {
	n, err := s.execLoggedDecision(ctx, DynamicChanges, []string{name},
		`DELETE FROM fairlead_dynamic WHERE name = ? AND version = ?`, name, version)
	if err != nil {
		return false, fmt.Errorf("cannot delete dynamic account %q: %w", name, err)
	}
	return n > 0, nil
}
