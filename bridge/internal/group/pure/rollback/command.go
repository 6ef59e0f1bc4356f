package rollback

import "github.com/fairlead/fairlead/internal/shell"

// Command returns the CLI command that rolls back a rollout.
func Command(group, rolloutID string) string {
	return "fairlead group rollback " + shell.Quote(group) + " " + rolloutID + " --yes"
}
