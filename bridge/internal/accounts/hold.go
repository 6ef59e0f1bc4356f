package accounts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"
)

const (
	// holdFor is how long a hold outlives its bridge, and renewHold how often it is renewed.
	holdTTL           = time.Minute
	holdRenewInterval = 20 * time.Second
)

// HoldNew keeps accounts that never were attached from being attached, at any bridge, until ctx ends. It calls held
// once the registry knows every account that may have rows by then, but for those that are on their way out: held gets
// these. An error comes from the database, or from held, or says that Clouddriver gets an account at this moment.
//
// A ctx that ends with a cause of its own (this bridge stops) was not ended by who needs the hold: what is held is left
// to expire.
func (r *Registry) HoldNew(ctx context.Context, onHeld func(leaving []Account) error) error {
	holder := rand.Text() // a row for each: several Clouddrivers may clean up beside one bridge
	if err := r.opts.Store.Hold(ctx, holder, holdTTL); err != nil {
		return err
	}
	defer func() {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
			return
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
		defer cancel()
		if err := r.opts.Store.EndHold(ctx, holder); err != nil {
			r.opts.Log.Warn("failed to release the cleanup lock; new accounts may be delayed by up to a minute", "error", err)
		}
	}()
	if err := r.poll(ctx); err != nil {
		return err
	}
	if account, err := r.opts.Store.HandedOver(ctx, handoverPeriod); err != nil {
		return err
	} else if account != "" {
		return fmt.Errorf("account %q was released to Clouddriver less than %s ago, and Clouddriver may not have loaded it yet",
			account, handoverPeriod)
	}
	leaving, err := r.removingAccounts(ctx)
	if err != nil {
		return err
	}
	if err := onHeld(leaving); err != nil {
		return err
	}
	ticker := time.NewTicker(holdRenewInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := r.opts.Store.Hold(ctx, holder, holdTTL); err != nil {
			r.opts.Log.Warn("failed to renew the cleanup lock; new accounts may be attached during Clouddriver's cleanup", "error", err)
		}
	}
}

// leaving reads the accounts whose rows are being deleted, wherever that is. List lacks them already.
func (r *Registry) removingAccounts(ctx context.Context) ([]Account, error) {
	revisions, err := r.opts.Store.AccountRevisions(ctx)
	if err != nil {
		return nil, err
	}
	var names []string
	for name, revision := range revisions {
		if revision == 0 {
			names = append(names, name)
		}
	}
	rows, err := r.opts.Store.Accounts(ctx, names)
	if err != nil {
		return nil, err
	}
	list := make([]Account, 0, len(rows))
	for _, row := range rows {
		a, err := decodeRow(row)
		if err != nil {
			return nil, err
		}
		list = append(list, a.Account)
	}
	return list, nil
}
