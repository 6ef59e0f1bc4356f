package console

import (
	"context"
	"html/template"
	"net/http"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// This file adapts the console to polling mode, in which the bridge has no cache. Pages omit what needs the cache and
// say so. That data is not "unknown", because the pages would then show a warning forever.

// cacheModeFuncs returns the template functions that depend on the cache mode.
func (c *Console) cacheModeFuncs() template.FuncMap {
	return template.FuncMap{"isPolling": func() bool { return c.opts.Polling }}
}

// requireCache returns handler or, in polling mode, a handler that explains why the page is not available.
func (c *Console) requireCache(title, tab string, handler func(*pageRequest) error) func(*pageRequest) error {
	if !c.opts.Polling {
		return handler
	}
	return func(req *pageRequest) error {
		return c.render(req, http.StatusOK, "polling", page{Title: title, ActiveTab: tab, Breadcrumbs: []breadcrumb{},
			DisableAutoRefresh: true, Body: pollingPage{Title: title, DeckURL: c.opts.DeckURL}})
	}
}

// pollingPage is the template data for a page that is not available in polling mode.
type pollingPage struct{ Title, DeckURL string }

// loadUnhealthyApplications returns a loader for loadSections. It loads nothing in polling mode.
func (c *Console) loadUnhealthyApplications(result **adminv1.ListApplicationHealthResponse,
	account string) func(context.Context) error {
	if c.opts.Polling {
		return func(context.Context) error { return nil }
	}
	return loadInto(result, c.api.ListApplicationHealth, unhealthyApplicationsRequest(account))
}

// applicationSection returns the section for the result of loadUnhealthyApplications. It is empty in polling mode.
func (c *Console) applicationSection(list *adminv1.ListApplicationHealthResponse,
	account, loadError string) attentionSection {
	if c.opts.Polling {
		return attentionSection{}
	}
	return applicationAttention(list, account, loadError)
}

// fleetCharts returns the charts of the home page.
func (c *Console) fleetCharts(user identity.Identity, minutes []*adminv1.Minute, uptime time.Duration) []chart {
	if c.opts.Polling || user.Role.IsLimited() { // The cache lag covers all accounts.
		return []chart{operationsChart(minutes)}
	}
	return []chart{cacheLagChart(minutes, uptime), operationsChart(minutes)}
}

// accountActionsForMode returns the account actions that the cache mode supports, with texts that are true for it.
func accountActionsForMode(isPolling bool) []accountAction {
	if !isPolling {
		return accountActions
	}
	list := slices.DeleteFunc(slices.Clone(accountActions), func(a accountAction) bool { return a.Verb == "resync" })
	for i := range list {
		switch a := &list[i]; a.Verb {
		case "pause":
			a.Description = "Stops Clouddriver's polls until the account is resumed. " +
				"Spinnaker shows the last known state, and deploys still work."
			a.SuccessMessage = "Polling is paused."
		case "resume":
			a.Description = "Lets Clouddriver poll the account through its agent again."
			a.SuccessMessage = "Polling resumes as soon as the agent is connected."
		case "release":
			a.Description = "Moves the account back to Clouddriver's built-in Kubernetes provider. " +
				"If Clouddriver's configuration has an account with the same name, that account takes effect. " +
				"Agents cannot serve the account until it is resumed. The cluster is not modified."
			a.SuccessMessage = "Account moved back to the built-in provider."
		case "remove":
			a.SuccessMessage = "Account removed."
		}
	}
	return list
}
