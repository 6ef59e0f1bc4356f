package cmdutil

import (
	"fmt"
	"io"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// IsBuiltInReturn reports whether a built-in account has taken the name of a released or removed account.
func IsBuiltInReturn(outcome string) bool {
	return outcome == string(store.ReturnConfirmed) || outcome == string(store.ReturnUnconfirmed)
}

// ReturnResponse is the part of a response that describes a return.
type ReturnResponse interface {
	GetBuiltInReturn() string
	GetFirstPoll() string
}

// PrintBuiltInReturn prints who serves the name of a released or removed account, if the bridge has reported that.
func PrintBuiltInReturn(w io.Writer, account string, response ReturnResponse) {
	switch store.ReturnOutcome(response.GetBuiltInReturn()) {
	case store.ReturnConfirmed:
		fmt.Fprintf(w, "Clouddriver confirmed that it uses built-in account %s.\n", account)
		printFirstPoll(w, builtin.PollStatus(response.GetFirstPoll()))
	case store.ReturnUnconfirmed:
		fmt.Fprintf(w, "The switch to built-in account %s is unconfirmed. Check the account in Spinnaker.\n", account)
	case store.ReturnWithoutBuiltIn:
		fmt.Fprintf(w, "Clouddriver has reported no built-in account that takes the name %s.\n", account)
	}
}

func printFirstPoll(w io.Writer, status builtin.PollStatus) {
	if status == builtin.PollSucceeded {
		fmt.Fprintln(w, "Clouddriver has polled the account.")
	}
	if warning := accounts.DescribeFirstPoll(status); warning != "" {
		fmt.Fprintf(w, "Warning: %s.\n", warning)
	}
}
