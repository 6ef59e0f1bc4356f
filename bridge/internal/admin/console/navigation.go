package console

import (
	"net/url"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// navTab is an entry in the navigation bar. ID is the value of page.ActiveTab that selects the tab, and also its path
// below PathPrefix.
type navTab struct{ ID, Name string }

// URL returns the address of the tab's page.
func (t navTab) URL() string {
	if t.ID == "fleet" {
		return PathPrefix
	}
	return PathPrefix + t.ID
}

// navSections returns the tabs that are available to a user: the pages about workloads, and the pages for
// administration.
func navSections(user identity.Identity) [][]navTab {
	workloads := []navTab{{"fleet", "Fleet"}, {"accounts", "Accounts"}, {"applications", "Applications"},
		{"groups", "Groups"}, {"rollouts", "Rollouts"}, {"operations", "Operations"}}
	administration := []navTab{{"freezes", "Freezes"}, {"agents", "Agents"}, {"doctor", "Doctor"},
		{"audit", "Audit log"}, {"tokens", "Tokens"}}
	if user.Role.IsLimited() {
		administration = slices.DeleteFunc(administration, func(tab navTab) bool { return tab.ID == "doctor" })
	}
	if canAddAccounts(user) {
		administration = append(administration, navTab{"join", "Add a cluster"})
	}
	return [][]navTab{workloads, administration}
}

// breadcrumb is a link to a page above the current one.
type breadcrumb struct{ Name, URL string }

// breadcrumbs returns the pages above the page at address, starting with its tab. A page such as
// /console/groups/NAME/sync is also below the page of NAME. The page of a tab has no breadcrumbs.
func breadcrumbs(user identity.Identity, activeTab string, address *url.URL) (list []breadcrumb) {
	for _, tab := range slices.Concat(navSections(user)...) {
		if tab.ID == activeTab && tab.URL() != address.Path {
			list = append(list, breadcrumb{tab.Name, tab.URL()})
		}
	}
	segments := strings.Split(strings.TrimPrefix(address.EscapedPath(), PathPrefix), "/")
	hasDetailPages := slices.Contains([]string{"accounts", "applications", "groups", "rollouts"}, segments[0])
	if len(list) > 0 && len(segments) > 2 && hasDetailPages {
		if name, err := url.PathUnescape(segments[1]); err == nil {
			list = append(list, breadcrumb{name, pagePath(segments[0], name)})
		}
	}
	return list
}
