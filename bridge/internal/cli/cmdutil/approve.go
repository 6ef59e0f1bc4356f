package cmdutil

import "github.com/spf13/pflag"

// ApproveVar defines --approve for a command that changes the owner of an account.
func ApproveVar(flags *pflag.FlagSet, subjects *[]string) {
	flags.StringSliceVar(subjects, "approve", nil,
		"differences that do not block the move, such as environment, access or freeze; requires the operator role")
}
