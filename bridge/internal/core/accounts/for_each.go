package accounts

import (
	"context"
	"errors"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// forEach calls fn for each item and joins the errors. It continues after an error, so that one locked row does not
// block the others. It stops if ctx is done or the database is unavailable, because the remaining calls would fail too.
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
