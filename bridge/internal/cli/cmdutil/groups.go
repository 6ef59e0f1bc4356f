package cmdutil

import (
	"context"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/cli/output"
	"github.com/fairlead/fairlead/internal/shell"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// FindGroups returns the groups for a hint or warning. It returns none if the bridge does not respond promptly.
func (o *Options) TryListGroups(ctx context.Context) []*adminv1.Group {
	response, err := CallWithShortTimeout(ctx, o, API.ListGroups, &adminv1.ListGroupsRequest{})
	if err != nil {
		return nil
	}
	return response.GetGroups()
}

// FindGroup returns the group with a name, or nil.
func (o *Options) TryGetGroup(ctx context.Context, name string) *adminv1.Group {
	for _, group := range o.TryListGroups(ctx) {
		if group.GetName() == name {
			return group
		}
	}
	return nil
}

// ExplainGroupName replaces the error for an unknown account if the name belongs to a group.
func (o *Options) ExplainErrorIfGroup(ctx context.Context, name string, err error) error {
	if notFound := (*ExitError)(nil); !errors.As(err, &notFound) || notFound.Code != ExitNotFound {
		return err
	}
	group := o.TryGetGroup(ctx, name)
	if group == nil {
		return err
	}
	text := fmt.Sprintf("%q is a group, not an account", name)
	if group.GetProblem() != "" {
		text = fmt.Sprintf("%q is a group that is unavailable (%s)", name, output.OneLine(group.GetProblem()))
	}
	return NewError(ExitNotFound, fmt.Sprintf(`%s; run "fairlead group show %s" for details`, text, shell.Word(name)))
}
