package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The table fairlead_claim and the change kind "claim" keep the earlier word for a name reservation.

// ReservationChanges has the names of rows in fairlead_claim. A name stands for the reservations of its account and its
// group.
const ReservationChanges ChangeKind = "claim"

// ReservationKey identifies the account or group that has a reservation.
type ReservationKey struct {
	Name    string
	IsGroup bool
}

// Reservation is a row of fairlead_claim: a name that belongs to Fairlead even if a built-in account has it.
type Reservation struct {
	ReservationKey

	Reason string
	// PermissionsJSON is empty unless an operator stated permissions.
	PermissionsJSON string
	// HandoverJSON is empty unless an operator allowed a replacement.
	HandoverJSON string
}

// ReservationsDigest returns a checksum that changes whenever the result of Reservations changes. It scans the table.
func (s *Store) ReservationsDigest(ctx context.Context) (digest string, err error) {
	if err := s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', COUNT(*),
 SUM(CRC32(CONCAT_WS(' ', name, is_group, reason, permissions, handover)))) FROM fairlead_claim`).
		Scan(&digest); err != nil {
		return "", fmt.Errorf("cannot read the owners of account names: %w", err)
	}
	return digest, nil
}

// Reservations returns the reason of every reservation.
func (s *Store) Reservations(ctx context.Context) (map[ReservationKey]string, error) {
	reservations := map[ReservationKey]string{}
	return reservations, s.readReservations(ctx, reservations, "", nil)
}

// ReservationsOf is like Reservations, but reads only the given names. It uses the primary key.
func (s *Store) ReservationsOf(ctx context.Context, names []string) (map[ReservationKey]string, error) {
	reservations := map[ReservationKey]string{}
	for part := range slices.Chunk(names, maxStatementRows) {
		condition := ` WHERE name IN (` + strings.Repeat(",?", len(part))[1:] + `)`
		if err := s.readReservations(ctx, reservations, condition, toArgs(part)); err != nil {
			return nil, err
		}
	}
	return reservations, nil
}

func (s *Store) readReservations(ctx context.Context, into map[ReservationKey]string, condition string,
	args []any) error {
	err := s.eachRow(ctx, `SELECT name, is_group, reason FROM fairlead_claim`+condition, args, func(rows *sql.Rows) error {
		var c Reservation
		err := rows.Scan(&c.Name, &c.IsGroup, &c.Reason)
		into[c.ReservationKey] = c.Reason
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot read the owners of account names: %w", err)
	}
	return nil
}

// AccountReservation returns the reservation of an account. Its reason is empty if there is none. It uses the primary
// key.
func (s *Store) AccountReservation(ctx context.Context, name string) (Reservation, error) {
	c := Reservation{ReservationKey: ReservationKey{Name: name}}
	err := s.db.QueryRowContext(ctx, `SELECT reason, permissions, COALESCE(handover, '') FROM fairlead_claim
 WHERE name = ? AND NOT is_group`, name).Scan(&c.Reason, &c.PermissionsJSON, &c.HandoverJSON)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return c, fmt.Errorf("cannot look up the owner of name %q: %w", name, err)
	}
	return c, nil
}

// AddReservations stores the reservations that do not exist yet.
func (s *Store) AddReservations(ctx context.Context, keys []ReservationKey, reason string) error {
	for part := range slices.Chunk(keys, maxStatementRows) {
		var args []any
		var names []string
		for _, key := range part {
			names = append(names, key.Name)
			args = append(args, key.Name, key.IsGroup, reason)
		}
		if _, err := s.execLogged(ctx, ReservationChanges, names,
			`INSERT INTO fairlead_claim (name, is_group, reason, permissions) VALUES `+
				strings.Repeat(`, (?, ?, ?, '')`, len(part))[2:]+` ON DUPLICATE KEY UPDATE reason = reason`,
			args...); err != nil {
			return fmt.Errorf("cannot store the owners of account names: %w", err)
		}
	}
	return nil
}

// PutReservation creates or replaces a reservation.
func (s *Store) PutReservation(ctx context.Context, c Reservation) error {
	if _, err := s.execLoggedDecision(ctx, ReservationChanges, []string{c.Name},
		`INSERT INTO fairlead_claim (name, is_group, reason, permissions, handover)
 VALUES (?, ?, ?, ?, ?)
 ON DUPLICATE KEY UPDATE reason = VALUES(reason), permissions = VALUES(permissions), handover = VALUES(handover)`,
		c.Name, c.IsGroup, c.Reason, c.PermissionsJSON, c.HandoverJSON); err != nil {
		return fmt.Errorf("cannot store the owner of name %q: %w", c.Name, err)
	}
	return nil
}

// UpdateHandover replaces the handover of an account's reservation if the reservation is unchanged, and reports whether
// it did. It uses the primary key.
func (s *Store) UpdateHandover(ctx context.Context, c Reservation, handoverJSON string) (bool, error) {
	n, err := s.execLogged(ctx, ReservationChanges, []string{c.Name}, `UPDATE fairlead_claim SET handover = ?
 WHERE name = ? AND NOT is_group AND reason = ? AND COALESCE(handover, '') = ?`,
		handoverJSON, c.Name, c.Reason, c.HandoverJSON)
	if err != nil {
		return false, fmt.Errorf("cannot store the handover of account %q: %w", c.Name, err)
	}
	return n > 0, nil
}

// DeleteReservation deletes a reservation unless its account or group is stored, and reports whether it did. A returned
// account counts as stored. The statement uses the primary keys.
func (s *Store) DeleteReservation(ctx context.Context, key ReservationKey) (bool, error) {
	owner, args := `SELECT 1 FROM fairlead_group WHERE name = ?`, []any{key.Name, key.IsGroup, key.Name}
	if !key.IsGroup {
		owner, args = `SELECT 1 FROM fairlead_account WHERE name = ? AND NOT removing
 UNION ALL SELECT 1 FROM fairlead_release WHERE account = ?`, append(args, key.Name)
	}
	n, err := s.execLoggedDecision(ctx, ReservationChanges, []string{key.Name},
		`DELETE FROM fairlead_claim WHERE name = ? AND is_group = ? AND NOT EXISTS (`+owner+`)`, args...)
	if err != nil {
		return false, fmt.Errorf("cannot free name %q: %w", key.Name, err)
	}
	return n > 0, nil
}
