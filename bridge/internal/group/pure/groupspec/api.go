package groupspec

import (
	"encoding/json"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// ToSetGroupRequest returns the admin API request that creates or replaces the group.
func (d *Definition) ToSetGroupRequest() (*adminv1.SetGroupRequest, error) {
	content, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	return &adminv1.SetGroupRequest{Definition: string(content)}, nil
}

// DefinitionOf returns the stored definition of a group. It returns an error for a group from the configuration file,
// because such a group has no stored definition.
func DefinitionOf(g *adminv1.Group) (d Definition, err error) {
	err = json.Unmarshal([]byte(g.GetDefinition()), &d)
	return d, err
}
