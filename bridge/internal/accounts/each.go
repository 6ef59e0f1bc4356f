package accounts

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// each does something about each of several rows. One that somebody holds locked keeps the others from nothing; when
// the database is away, they would fare alike.
func forEach[T any](ctx context.Context, list []T, fn func(context.Context, T) error) error {
	var errs []error
	for _, item := range list {
		err := fn(ctx, item)
		if err != nil {
			errs = append(errs, err)
		}
		if ctx.Err() != nil || store.IsUnavailable(err) {
			break
		}
	}
	return errors.Join(errs...)
}
