package store

import (
	"encoding/json"
	"strings"
)

// issuerPatternPrefix marks the patterns of the team that issued a token, in the list of the token's own patterns. No
// account name contains a slash, so bridges of 0.4.0 and earlier grant nothing for such an entry.
const issuerPatternPrefix = "issuer/"

// encodePatterns returns the patterns column of a token or an agent.
func encodePatterns(accounts, team []string) ([]byte, error) {
	all := append([]string{}, accounts...)
	for _, pattern := range team {
		all = append(all, issuerPatternPrefix+pattern)
	}
	return json.Marshal(all)
}

// decodePatterns is the inverse of encodePatterns.
func decodePatterns(column string) (accounts, team []string, err error) {
	var all []string
	err = json.Unmarshal([]byte(column), &all)
	accounts = all[:0]
	for _, entry := range all {
		if pattern, isTeam := strings.CutPrefix(entry, issuerPatternPrefix); isTeam {
			team = append(team, pattern)
		} else {
			accounts = append(accounts, entry)
		}
	}
	return accounts, team, err
}
