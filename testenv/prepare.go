package testenv

import (
	"context"
	"io"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/prepare"
	"github.com/fairlead/fairlead/testenv/internal/progress"
)

// Prepare builds and downloads everything that environments need, or only the named parts. It reports unavailable parts
// on out and skips them. Tests that need those parts are skipped too.
func Prepare(ctx context.Context, out io.Writer, only ...string) error {
	cache, err := build.Open()
	if err != nil {
		return err
	}
	parts, err := prepare.Filter(prepare.All(), only)
	if err != nil {
		return err
	}
	board := progress.New(out)
	defer board.Close()
	return prepare.Run(ctx, cache, board, parts)
}
