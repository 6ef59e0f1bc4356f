package cache

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/proto/cats"
)

func TestKindAndTableLimits_HoldAtTenTimesTheLimit(t *testing.T) {
	filter := newKindFilter(nil)
	admitted := 0
	for i := range 10 * limits.KindsPerAccount {
		if filter.admit(cats.Type(fmt.Sprintf("Kind%d.example.com", i))) == nil {
			admitted++
		}
	}
	if admitted != limits.KindsPerAccount || filter.admit("pod") != nil {
		t.Errorf("%d custom kinds have tables, want %d; pods: %v", admitted, limits.KindsPerAccount, filter.admit("pod"))
	}

	var tables knownTables
	for i := range 10 * limits.Tables {
		name := fmt.Sprintf("cats_v1_kind%d", i)
		if _, canAdd := tables.lookup(name); canAdd {
			tables.add(name)
		}
	}
	if len(tables.names) != limits.Tables {
		t.Errorf("%d tables were created, want %d", len(tables.names), limits.Tables)
	}
}
