package console

import (
	"context"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// These numbers pass the outcome of a return through the URL of the next page.
const (
	noBuiltInReturn = iota
	confirmedBuiltInReturn
	unconfirmedBuiltInReturn
)

func builtInReturnIndex(outcome string) int {
	switch outcome {
	case "confirmed":
		return confirmedBuiltInReturn
	case "unconfirmed":
		return unconfirmedBuiltInReturn
	}
	return noBuiltInReturn
}

func describeBuiltInReturn(index int) string {
	switch index {
	case confirmedBuiltInReturn:
		return " Clouddriver confirmed that it uses the built-in account."
	case unconfirmedBuiltInReturn:
		return " The switch to the built-in account is unconfirmed. Check the account in Spinnaker."
	}
	return ""
}

// loadRemovalEffects returns the consequences of a destructive action. An action that can be undone still needs the
// account's tokens, so its consequences omit them.
func (c *Console) loadRemovalEffects(ctx context.Context, act accountAction,
	account string) ([]*adminv1.RemovalEffect, error) {
	response, err := c.api.PreviewAccountRemoval(ctx, &adminv1.PreviewAccountRemovalRequest{Names: []string{account}})
	if err != nil {
		return nil, err
	}

	var effects []*adminv1.RemovalEffect
	for _, impact := range response.GetImpacts() {
		effects = append(effects, impact.GetBuiltIn())
		effects = append(effects, impact.GetGroups()...)
		if act.Verb == "remove" || act.Verb == "delete" {
			effects = append(effects, impact.GetTokens()...)
		}
	}
	return effects, nil
}
