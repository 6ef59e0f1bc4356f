package registry

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/internal/accountname"
)

// NameIndex looks up group names for the account registry. It is separate from Registry, because the account registry
// is created first.
type NameIndex struct {
	Store SpecStore
	// ConfiguredSpecs returns the groups that the configuration file defines.
	ConfiguredSpecs func() []groupspec.Spec
}

// FindGroupName returns the name of the group that matches name, ignoring case, or "" if there is none. It queries the
// database, so it also finds a group that another bridge has just created.
func (n NameIndex) FindGroupName(ctx context.Context, name string) (string, error) {
	for _, spec := range n.ConfiguredSpecs() {
		if accountname.Conflict(spec.Name, name) {
			return spec.Name, nil
		}
	}
	return n.Store.FindGroupName(ctx, name)
}
