package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// MigrationWave is a row of fairlead_wave: a set of accounts that are migrated to Fairlead together.
type MigrationWave struct {
	ID       uint64
	Actor    string
	Patterns []string
	// CreatedAt is when the wave was created, in Unix milliseconds by the database's clock.
	CreatedAt int64
}

// WaveAccount is the progress of one account in a migration wave.
type WaveAccount struct {
	WaveID  uint64
	Account string
	// InWave is true while the account belongs to the wave. It becomes false when the account is rolled back.
	InWave bool
	// PlannedAction is the action that the wave takes for the account: "create" creates a dynamic account, "store"
	// creates an
	// inactive one, and "activate" activates an existing one.
	PlannedAction    string
	CachingSuspended bool
	// Revision is the revision of the dynamic account after the wave created or activated it. It is 0 until then.
	Revision      uint64
	StatusMessage string
	UpdatedAt     int64
}

// CreateWave creates an empty wave and returns its ID.
func (s *Store) CreateWave(ctx context.Context, actor string, patterns []string) (uint64, error) {
	text, err := json.Marshal(patterns)
	if err != nil {
		return 0, err
	}
	var id int64
	err = s.runTransactionWithRetry(ctx, func(tx *sql.Tx) (err error) {
		id, err = s.insertInOrder(ctx, tx, "fairlead_wave",
			`INSERT INTO fairlead_wave (actor, patterns, created) VALUES (?, ?, `+nowExpression+`)`,
			actor, string(text))
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("cannot create wave: %w", err)
	}
	return uint64(id), nil
}

// FindOpenWave returns the ID of the latest wave that has these patterns and at least one account that was not rolled
// back.
func (s *Store) FindOpenWave(ctx context.Context, patterns []string) (id uint64, found bool, err error) {
	text, err := json.Marshal(patterns)
	if err != nil {
		return 0, false, err
	}
	err = s.db.QueryRowContext(ctx, `SELECT w.id FROM fairlead_wave w WHERE w.patterns = ? AND EXISTS (SELECT 1 FROM fairlead_wave_account a WHERE a.wave = w.id AND a.held IS NOT NULL)
 ORDER BY w.id DESC LIMIT 1`, string(text)).Scan(&id)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("cannot find wave: %w", err)
	}
	return id, true, nil
}

// AddWaveAccount adds an account to a wave, and returns the account's current row. If another wave added the
// account first, the returned row belongs to that wave.
func (s *Store) AddWaveAccount(ctx context.Context, a WaveAccount) (stored WaveAccount, err error) {
	_, err = s.execDecision(ctx, `INSERT INTO fairlead_wave_account (wave, account, held, intent, prepared, revision, note, changed) VALUES (?, ?, ?, ?, ?, 0, '', `+nowExpression+`)
 `+s.pick(`ON DUPLICATE KEY UPDATE intent = IF(held IS NULL AND wave = VALUES(wave), VALUES(intent), intent), prepared = IF(held IS NULL AND wave = VALUES(wave), VALUES(prepared), prepared),
 revision = IF(held IS NULL AND wave = VALUES(wave), 0, revision), note = IF(held IS NULL AND wave = VALUES(wave), '', note), held = IF(wave = VALUES(wave), VALUES(held), held)`,
		`ON CONFLICT (wave, account) DO UPDATE SET intent = excluded.intent, prepared = excluded.prepared, revision = 0, note = '',
 held = excluded.held WHERE fairlead_wave_account.held IS NULL`),
		a.WaveID, a.Account, a.Account, a.PlannedAction, a.CachingSuspended)
	// Ignore a duplicate key. It means that the account was rolled back from this wave and now belongs to another wave.
	if err != nil && !isDuplicateKey(err) {
		return stored, fmt.Errorf("account %q of wave %d: %w", a.Account, a.WaveID, err)
	}
	list, err := s.queryWaveAccounts(ctx, `held = ?`, a.Account)
	if err != nil || len(list) == 0 {
		return stored, errors.Join(err, fmt.Errorf("account %q of wave %d was rolled back concurrently", a.Account,
			a.WaveID))
	}
	return list[0], nil
}

// PutWaveAccount stores the progress of an account in a wave.
func (s *Store) PutWaveAccount(ctx context.Context, a WaveAccount) error {
	var held any
	if a.InWave {
		held = a.Account
	}
	_, err := s.execDecision(ctx,
		`UPDATE fairlead_wave_account SET held = ?, intent = ?, prepared = ?, revision = ?, note = LEFT(?, 2048), changed = `+nowExpression+` WHERE wave = ? AND account = ?`,
		held, a.PlannedAction, a.CachingSuspended, a.Revision, a.StatusMessage, a.WaveID, a.Account)
	if err != nil {
		return fmt.Errorf("account %q of wave %d: %w", a.Account, a.WaveID, err)
	}
	return nil
}

// ActiveWaveAccounts lists the accounts that were migrated and not rolled back, sorted by wave and name.
func (s *Store) ActiveWaveAccounts(ctx context.Context) ([]WaveAccount, error) {
	return s.queryWaveAccounts(ctx, `held IS NOT NULL`)
}

// MigrationWaves lists up to limit migration waves, newest first, with their accounts sorted by name. If ids is not
// empty, it lists only those waves.
func (s *Store) MigrationWaves(ctx context.Context, ids []uint64, limit int) (waves []MigrationWave,
	accounts map[uint64][]WaveAccount, err error) {
	condition, args := "TRUE", []any{}
	if len(ids) > 0 {
		condition = "id IN (" + strings.Repeat(",?", len(ids))[1:] + ")"
		args = toArgs(ids)
	}
	err = s.eachRow(ctx, `SELECT id, actor, patterns, created FROM fairlead_wave WHERE `+condition+
		` ORDER BY id DESC LIMIT ?`, append(args, limit), func(rows *sql.Rows) error {
		var w MigrationWave
		var patterns string
		if err := rows.Scan(&w.ID, &w.Actor, &patterns, &w.CreatedAt); err != nil {
			return err
		}
		waves = append(waves, w)
		return json.Unmarshal([]byte(patterns), &waves[len(waves)-1].Patterns)
	})
	if err != nil {
		return nil, nil, fmt.Errorf("cannot list waves: %w", err)
	}
	accounts = map[uint64][]WaveAccount{}
	for _, w := range waves {
		if accounts[w.ID], err = s.queryWaveAccounts(ctx, `wave = ?`, w.ID); err != nil {
			return nil, nil, err
		}
	}
	return waves, accounts, nil
}

func (s *Store) queryWaveAccounts(ctx context.Context, condition string, args ...any) ([]WaveAccount, error) {
	list, err := queryList(ctx, s,
		`SELECT wave, account, held IS NOT NULL, intent, prepared, revision, note, changed FROM fairlead_wave_account WHERE `+condition+` ORDER BY wave, account`, args, func(a *WaveAccount) []any {
			return []any{&a.WaveID, &a.Account, &a.InWave, &a.PlannedAction, &a.CachingSuspended, &a.Revision,
				&a.StatusMessage, &a.UpdatedAt}
		})
	if err != nil {
		return nil, fmt.Errorf("cannot list wave accounts: %w", err)
	}
	return list, nil
}

// SuspendCaching pauses caching for an account that has never been attached. The pause lasts until UnpauseCaching or
// EndArmoryPauses is called. Unlike PauseCaching, it leaves the fence unchanged.
func (s *Store) SuspendCaching(ctx context.Context, account string) error {
	if _, err := s.execDecision(ctx, `INSERT INTO fairlead_pause (account, since, why) VALUES (?, `+nowExpression+
		`, 'armory') ON DUPLICATE KEY UPDATE since = since`, account); err != nil {
		return fmt.Errorf("cannot suspend caching for account %q: %w", account, err)
	}
	return nil
}
