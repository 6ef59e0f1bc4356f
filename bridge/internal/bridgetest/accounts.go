package bridgetest

import "strings"

// CountConnected returns the number of connected accounts in the JSON response of ListAccounts.
func CountConnected(response string) int {
	return strings.Count(strings.ReplaceAll(response, " ", ""), `"state":"connected"`)
}
