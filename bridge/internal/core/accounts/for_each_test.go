package accounts

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/go-sql-driver/mysql"
)

func TestForEach_ContinuesAfterLockedRow(t *testing.T) {
	locked, unavailable := &mysql.MySQLError{Number: 1205}, &mysql.MySQLError{Number: 1040}
	for _, c := range []struct {
		err  error
		want []string
	}{{locked, []string{"a", "b", "c"}}, {unavailable, []string{"a", "b"}}} {
		var done []string
		err := forEach(t.Context(), []string{"a", "b", "c"}, func(_ context.Context, name string) error {
			done = append(done, name)
			if name == "b" {
				return c.err
			}
			return nil
		})
		if !errors.Is(err, c.err) || !slices.Equal(done, c.want) {
			t.Errorf("%v: %q were tried, want %q", err, done, c.want)
		}
	}
}
