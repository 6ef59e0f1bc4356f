package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Fence identifies the only agent process that may write an account's cache, by holder and epoch. The epoch alone is
// not enough, because after a database restore the same epoch may be issued to another process.
type Fence struct {
	Account string
	// HolderInstance is the agent instance that attached the account, or empty if the account is not attached.
	HolderInstance string
	Epoch          uint64
}

// Attach makes the agent process instance the only writer of an account's cache. It increments the account's epoch,
// which blocks all earlier writers, and returns the new epoch. It waits for writes in progress. The new epoch is also
// greater than resumeEpoch, so that a restored database never issues an epoch twice.
//
// resumed is true if instance still held the fence at resumeEpoch. Everything that it committed in that epoch is then
// still stored.
//
// If instance is "", Attach only blocks the current writer, and resumed is false.
func (s *Store) Attach(ctx context.Context, account, instance string, resumeEpoch uint64) (epoch uint64, resumed bool,
	err error) {
	attached, err := s.attach(ctx, AttachRequest{Account: account, Instance: instance, ResumeEpoch: resumeEpoch}, false)
	return attached.Epoch, attached.Resumed, err
}

// AttachRequest is a request to attach an account that another agent process may currently be caching.
type AttachRequest struct {
	Account, Instance string
	ResumeEpoch       uint64
	// Bridge is the bridge of the requesting session. The store checks only whether the fence's current holder is
	// connected to another bridge. The requesting bridge must check its own sessions itself.
	Bridge string
	// TakeoverEpoch allows the request to take the account from a connected agent, if the fence has exactly this epoch.
	// If TakeoverEpoch is 0, the account is never taken from a connected agent.
	TakeoverEpoch uint64
	// IsReattach is true if the requesting session had attached the account before and was then detached.
	IsReattach bool
	// IsPolling is true if the requesting bridge is in polling mode. An attach never resumes an epoch of the other
	// mode, because the agent's knowledge of the cache is then wrong.
	IsPolling bool
}

// AttachResult is the result of an AttachRequest.
type AttachResult struct {
	Epoch   uint64
	Resumed bool
	// HolderBridge is the bridge to which the fence's current holder is connected. If it is set, the request was denied
	// and the account was not attached.
	HolderBridge string
	// LastRestore is the result of Store.LastLoss. NeedsRepair is true if the account's cache was not repaired since,
	// and the attach then never resumes.
	LastRestore int64
	NeedsRepair bool
}

// AttachUnlessHeld is like Attach, but does nothing if another agent process holds the account and has a session at
// another bridge.
//
// It also does nothing if req.IsReattach is set and the same process has since attached the account at another bridge.
// The requesting session is then the process's older session.
func (s *Store) AttachUnlessHeld(ctx context.Context, req AttachRequest) (AttachResult, error) {
	return s.attach(ctx, req, true)
}

func (s *Store) attach(ctx context.Context, req AttachRequest, unlessHeld bool) (result AttachResult, err error) {
	err = s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) (err error) {
		result, err = advanceOwnFence(ctx, tx, req)
		if err == nil && result.Epoch == 0 {
			result, err = s.acquireFence(ctx, tx, req, unlessHeld)
		}
		if result.Epoch != 0 {
			entry.add(FenceChanges, req.Account)
		}
		return err
	})
	if err != nil {
		return AttachResult{}, fmt.Errorf("cannot attach account %q: %w", req.Account, err)
	}
	return result, nil
}

// advanceOwnFenceSQL uses the primary key. The cast makes trailing spaces significant.
const advanceOwnFenceSQL = `UPDATE fairlead_fence SET epoch = ?, tracked_epoch = ?
 WHERE account = ? AND epoch = ? AND CAST(holder AS BINARY) = CAST(? AS BINARY) AND NOT polling`

// advanceOwnFence attaches an account whose fence is unchanged since the requesting process last attached it. For any
// other fence, it changes nothing and returns the epoch 0. After an error, the transaction must be rolled back.
func advanceOwnFence(ctx context.Context, tx *sql.Tx, req AttachRequest) (AttachResult, error) {
	if req.Instance == "" || req.ResumeEpoch == 0 || req.IsPolling {
		return AttachResult{}, nil
	}
	epoch := req.ResumeEpoch + 1
	updated, err := execRowsAffected(ctx, tx, advanceOwnFenceSQL, epoch, epoch, req.Account, req.ResumeEpoch,
		req.Instance)
	if err != nil || updated == 0 {
		return AttachResult{}, err
	}

	lastRestore, repaired, err := checkAttachable(ctx, tx, req.Account, req.Instance)
	needsRepair := repaired < lastRestore
	return AttachResult{Epoch: epoch, Resumed: !needsRepair, LastRestore: lastRestore, NeedsRepair: needsRepair}, err
}

// acquireFence attaches an account in any state. It returns the epoch 0 if the account stays with its holder.
func (s *Store) acquireFence(ctx context.Context, tx *sql.Tx, req AttachRequest, unlessHeld bool) (result AttachResult,
	err error) {
	fence, err := lockOrCreateFence(ctx, tx, req.Account)
	if err != nil {
		return result, err
	}
	lastRestore, repaired, err := checkAttachable(ctx, tx, req.Account, req.Instance)
	if err != nil {
		return result, err
	}
	isTakeover := req.TakeoverEpoch != 0 && fence.epoch == req.TakeoverEpoch
	if unlessHeld && fence.isHeldByOther(req) && !isTakeover {
		result.HolderBridge, err = findHolderBridge(ctx, tx, req.Account, fence.holder, req.Bridge)
		if err != nil || result.HolderBridge != "" {
			return result, err
		}
	}
	previousEpoch := max(fence.epoch, req.ResumeEpoch)
	if err := s.checkNewAccountAllowed(ctx, tx, previousEpoch); err != nil {
		return result, err
	}

	if fence.isBehind(req) {
		repaired = -time.Now().UnixMilli() // See MarkRowsLost.
	}
	if req.IsPolling || previousEpoch == 0 { // A polled or new account has no rows to repair.
		repaired = lastRestore
	}
	result = AttachResult{Epoch: previousEpoch + 1, LastRestore: lastRestore, NeedsRepair: repaired < lastRestore}
	result.Resumed = fence.isResumableBy(req) && !result.NeedsRepair

	// Revisions cover an epoch only if Clouddriver does not write the account's rows itself.
	var trackedEpoch uint64
	if req.Instance != "" && !req.IsPolling {
		trackedEpoch = result.Epoch
	}
	_, err = tx.ExecContext(ctx,
		`UPDATE fairlead_fence SET epoch = ?, tracked_epoch = ?, holder = ?, polling = ?, repaired = ?
 WHERE account = ?`, result.Epoch, trackedEpoch, req.Instance, req.IsPolling, repaired, req.Account)
	return result, err
}

// fenceRow has the columns of fairlead_fence that an attach depends on.
type fenceRow struct {
	epoch     uint64
	holder    string
	isPolling bool
}

// isHeldByOther reports whether another process, or a newer session of the requesting process, holds the fence.
func (f fenceRow) isHeldByOther(req AttachRequest) bool {
	if f.holder == "" {
		return false
	}
	hasNewerSession := req.IsReattach && f.epoch > req.ResumeEpoch
	return f.holder != req.Instance || hasNewerSession
}

// isBehind reports whether the agent has attached the account in a database that has more of its writes than this one.
// An agent can report any epoch, so that must affect only its own account.
func (f fenceRow) isBehind(req AttachRequest) bool { return f.epoch != 0 && f.epoch < req.ResumeEpoch }

func (f fenceRow) isResumableBy(req AttachRequest) bool {
	if req.Instance == "" || req.ResumeEpoch == 0 {
		return false
	}
	return f == fenceRow{epoch: req.ResumeEpoch, holder: req.Instance, isPolling: req.IsPolling}
}

// lockOrCreateFence returns an account's fence, and locks it until the transaction ends. It uses the primary key.
func lockOrCreateFence(ctx context.Context, tx *sql.Tx, account string) (row fenceRow, err error) {
	lock := func() error {
		return tx.QueryRowContext(ctx,
			`SELECT epoch, holder, polling FROM fairlead_fence WHERE account = ? FOR UPDATE`,
			account).Scan(&row.epoch, &row.holder, &row.isPolling)
	}
	if err := lock(); !errors.Is(err, sql.ErrNoRows) {
		return row, err
	}

	// Create the row with an upsert that changes nothing. INSERT IGNORE would take a shared lock on an existing row,
	// and two attaches would deadlock.
	if _, err := tx.ExecContext(ctx, `INSERT INTO fairlead_fence (account, epoch, holder) VALUES (?, 0, '')
 ON DUPLICATE KEY UPDATE holder = holder`, account); err != nil {
		return row, err
	}
	err = lock()
	return row, err
}

// ReleaseFences clears the fence holder of the given accounts, so that the agent process instance can no longer write
// their cache. It skips accounts whose fence has another holder.
func (s *Store) ReleaseFences(ctx context.Context, instance string, accounts []string) error {
	slices.Sort(accounts)
	for part := range slices.Chunk(accounts, maxStatementRows) {
		list := strings.Repeat(",?", len(part))[1:]
		if s.isPostgres() { // Lock the fences in the same order as lockFences.
			list = `SELECT account FROM fairlead_fence WHERE account IN (` + list + `) ORDER BY account FOR UPDATE`
		}
		if _, err := s.execLogged(ctx, FenceChanges, part,
			`UPDATE fairlead_fence SET holder = '' WHERE holder = ? AND account IN (`+list+`)`,
			append([]any{instance}, toArgs(part)...)...); err != nil {
			return fmt.Errorf("cannot release the accounts of agent instance %q: %w", instance, err)
		}
	}
	return nil
}

// findHolderBridge returns the bridge at which the holder of an account has a session, or "" if there is none. It
// ignores dead bridges and the bridge named self.
func findHolderBridge(ctx context.Context, tx *sql.Tx, account, holder, self string) (bridge string, err error) {
	err = tx.QueryRowContext(ctx, `SELECT s.bridge FROM fairlead_session s JOIN fairlead_bridge b ON b.name = s.bridge
 WHERE s.account = ? AND s.instance = ? AND s.bridge <> ? AND `+bridgeAliveCondition+` LIMIT 1`,
		account, holder, self, heartbeatTimeoutMillis()).Scan(&bridge)
	if errors.Is(err, sql.ErrNoRows) {
		return "", nil
	}
	return bridge, err
}

// attachableQuery uses the primary keys. A return pauses caching even if a user has ended the pause. The removal is
// checked because other bridges learn of it with a delay, and could write rows that the removal would never delete.
const attachableQuery = `SELECT EXISTS (SELECT 1 FROM fairlead_release WHERE account = ?),
 EXISTS (SELECT 1 FROM fairlead_pause WHERE account = ?)
 OR EXISTS (SELECT 1 FROM fairlead_return WHERE account = ? AND ` + pendingReturnCondition + `),
 EXISTS (SELECT 1 FROM fairlead_account WHERE name = ? AND removing), ` + repairColumns

const repairColumns = lastLossExpression + `, repaired FROM fairlead_fence WHERE account = ?`

// checkAttachable returns the last restore, and the last restore after which the account was repaired. It returns an
// error if the account is paused, is being removed, or was handed back to Clouddriver's built-in provider. An empty
// instance is always allowed, because such an attach only blocks the current writer.
//
// An earlier statement must have locked the fence, so that the check sees what the previous lock holder committed.
func checkAttachable(ctx context.Context, tx *sql.Tx, account, instance string) (lastRestore, repaired int64,
	err error) {
	if instance == "" {
		err = tx.QueryRowContext(ctx, `SELECT `+repairColumns, account).Scan(&lastRestore, &repaired)
		return lastRestore, repaired, err
	}

	var isReturned, isPaused, isRemoving bool
	err = tx.QueryRowContext(ctx, attachableQuery, account, account, account, account, account).
		Scan(&isReturned, &isPaused, &isRemoving, &lastRestore, &repaired)
	switch {
	case isReturned:
		return 0, 0, ErrAccountReturned
	case isPaused:
		return 0, 0, ErrCachingPaused
	case isRemoving:
		return 0, 0, ErrAccountRemoving
	}
	return lastRestore, repaired, err
}

// ErrAccountRemoving means that an account is being removed and its cached rows are being deleted. The account can be
// attached again only after an agent declares it again.
var ErrAccountRemoving = errors.New("the account is being removed")

// Fences returns the fences of all accounts.
func (s *Store) Fences(ctx context.Context) (map[string]Fence, error) {
	return s.ChangedFences(ctx, Changes{All: true})
}

// ChangedFences returns the changed fences that exist, by account. The query uses the primary key.
func (s *Store) ChangedFences(ctx context.Context, changes Changes) (map[string]Fence, error) {
	list, err := queryChanged(changes, "account", func(condition string, args []any) ([]Fence, error) {
		return queryList(ctx, s, `SELECT account, epoch, holder FROM fairlead_fence WHERE `+condition, args,
			func(f *Fence) []any { return []any{&f.Account, &f.Epoch, &f.HolderInstance} })
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read account fences: %w", err)
	}

	byAccount := make(map[string]Fence, len(list))
	for _, f := range list {
		byAccount[f.Account] = f
	}
	return byAccount, nil
}

// FencesDigest returns a checksum of the result of Fences. The query scans the table.
func (s *Store) FencesDigest(ctx context.Context) (digest string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', COUNT(*), SUM(CRC32(CONCAT_WS(' ', account, epoch, holder))))
 FROM fairlead_fence`).Scan(&digest)
	if err != nil {
		return "", fmt.Errorf("cannot read account fences: %w", err)
	}
	return digest, nil
}

// lockFences takes shared locks on the fences in sorted order, which blocks attaches until the transaction ends. It
// returns the accounts whose fence is missing or has a different holder or epoch. fences must be sorted by account and
// have no duplicates.
func lockFences(ctx context.Context, tx *sql.Tx, fences []Fence) (fenced map[string]bool, err error) {
	args := make([]any, len(fences))
	for i, f := range fences {
		args[i] = f.Account
	}
	rows, err := tx.QueryContext(ctx, lockFencesStmt.render("fairlead_fence", "?", len(fences)), args...)
	if err != nil {
		return nil, err
	}
	current, err := collectFences(rows)
	if err != nil {
		return nil, err
	}
	fenced = map[string]bool{}
	for _, f := range fences {
		if current[f.Account] != f {
			fenced[f.Account] = true
		}
	}
	return fenced, nil
}

func collectFences(rows *sql.Rows) (map[string]Fence, error) {
	defer rows.Close()
	current := map[string]Fence{}
	for rows.Next() {
		var f Fence
		if err := rows.Scan(&f.Account, &f.Epoch, &f.HolderInstance); err != nil {
			return nil, err
		}
		current[f.Account] = f
	}
	return current, rows.Err()
}
