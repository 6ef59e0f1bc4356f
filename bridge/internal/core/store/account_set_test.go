package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestOperations_SelectsAnAccountSet(t *testing.T) {
	s := storetest.Migrated(t).Open(t)
	for i, account := range []string{"a_1", "a_2", "ab1", "A_1", "b", "B"} {
		must.NoError(t, s.PutOperations(t.Context(), []store.Operation{{ID: fmt.Sprint(i), Account: account}}))
	}
	for want, set := range map[string]*store.AccountSet{
		"":                    {},
		"a_1 b":               {Names: []string{"b"}, Patterns: []string{"a_*"}, Except: []string{"a_2"}},
		"A_1 B a_1 a_2 ab1 b": nil,
	} {
		list, err := s.Operations(t.Context(), store.OperationFilter{Accounts: set, Limit: 10})
		must.NoError(t, err)
		var names []string
		for _, o := range list {
			names = append(names, o.Account)
		}
		slices.Sort(names)
		minutes, err := s.CountOperationsPerMinute(t.Context(), time.Hour, set)
		must.NoError(t, err)
		count := 0
		for _, m := range minutes {
			count += int(m.TotalCount)
		}
		if got := strings.Join(names, " "); got != want || count != len(names) {
			t.Errorf("%+v: got %q and a count of %d, want %q", set, got, count, want)
		}
	}
}
