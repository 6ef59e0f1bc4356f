package deckapi

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	// behindTTL is how long all browser tabs share one result, so that they add no load to the database.
	behindTTL = 5 * time.Second
	// behindQueryTimeout limits how long a slow database delays the notices, which do not need it.
	behindQueryTimeout = 2 * time.Second
	maxBehindResources = 3
)

// MissedResource is a resource of a group for which some members are not up to date.
type MissedResource struct {
	// Application is empty if the resource was deleted, or was deployed without Spinnaker.
	Application, Name string
	Members           []string
}

// MissedResources holds the missed resources of each group.
type MissedResources map[string]map[syncer.ObjectVersion]MissedResource

// BehindIndex finds the applications of the resources that members have missed.
type BehindIndex struct {
	Monitor      *syncer.Monitor
	DesiredState *desired.State

	// flight serializes access to the remaining fields.
	flight   singleflight.Group
	missed   MissedResources
	err      error
	loadedAt time.Time
}

// List returns the missed resources of all groups and applications. The caller must not modify the result.
func (x *BehindIndex) List(ctx context.Context) (MissedResources, error) {
	result, err, _ := x.flight.Do("", func() (any, error) {
		if time.Since(x.loadedAt) >= behindTTL {
			x.err = x.reload(context.WithoutCancel(ctx))
			x.loadedAt = time.Now()
		}
		return x.missed, x.err
	})
	missed, _ := result.(MissedResources)
	return missed, err
}

// reload replaces x.missed. After a timeout, it keeps the groups that it has read, so that the next call gets further.
func (x *BehindIndex) reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, behindQueryTimeout)
	defer cancel()
	statuses, err := x.Monitor.Check(ctx, identity.FullVisibility())
	if err != nil {
		return err
	}
	previous := x.missed
	x.missed = MissedResources{}
	for group, status := range statuses {
		resources, loadErr := x.loadGroup(ctx, group, status, previous[group])
		if loadErr != nil {
			resources, err = previous[group], loadErr
		}
		x.missed[group] = resources
	}
	return err
}

// loadGroup decodes only the manifests that are not in previous.
func (x *BehindIndex) loadGroup(ctx context.Context, group string, status syncer.GroupStatus,
	previous map[syncer.ObjectVersion]MissedResource) (map[syncer.ObjectVersion]MissedResource, error) {
	var keys []string
	for version := range status.MissedBy {
		if _, found := previous[version]; !found {
			keys = append(keys, version.Key)
		}
	}
	rows, err := x.DesiredState.FindGroupObjects(ctx, group, keys)
	spec := x.DesiredState.Directory.FindSpec(group)
	if err != nil || spec == nil {
		return nil, err
	}
	decoded := map[string]MissedResource{}
	for _, row := range rows {
		// A resource that was only patched has no manifest. An invalid template still has its application.
		if o, _ := x.DesiredState.Decode(ctx, spec, row); o != nil {
			decoded[row.Object] = MissedResource{Application: o.Application(), Name: o.Step.Ref.String()}
		}
	}
	resources := map[syncer.ObjectVersion]MissedResource{}
	for version, members := range status.MissedBy {
		resource, found := previous[version]
		if !found {
			resource = decoded[version.Key]
		}
		resource.Members = members
		resources[version] = resource
	}
	return resources, nil
}

// listBehind returns the members that are behind in the request's application, in the groups that the user can read.
func (v *Views) listBehind(r *request, missed MissedResources,
	all []call.Account) (list []*clouddriverv1.AccountsView_Behind) {
	for _, spec := range v.Groups.Specs() {
		byMember := namesByMember(missed[spec.Name], r.GetApplication())
		if len(byMember) == 0 {
			continue
		}
		entries := map[string]*clouddriverv1.AccountsView_Behind{}
		for _, member := range v.readableMembers(r.GetAccess(), &spec, all) {
			names := slices.Sorted(maps.Keys(byMember[member]))
			if len(names) == 0 {
				continue
			}
			shown := names[:min(len(names), maxBehindResources)]
			key := fmt.Sprint(shown, len(names))
			if entries[key] == nil {
				entries[key] = &clouddriverv1.AccountsView_Behind{Group: spec.Name, Resources: shown,
					OmittedResources: uint32(len(names) - len(shown))}
				list = append(list, entries[key])
			}
			entries[key].Accounts = append(entries[key].Accounts, member)
		}
	}
	return list
}

// namesByMember returns the set of an application's resources that each member has missed.
func namesByMember(resources map[syncer.ObjectVersion]MissedResource, application string) map[string]map[string]bool {
	byMember := map[string]map[string]bool{}
	for _, resource := range resources {
		if resource.Application == "" || !strings.EqualFold(resource.Application, application) {
			continue
		}
		for _, member := range resource.Members {
			if byMember[member] == nil {
				byMember[member] = map[string]bool{}
			}
			byMember[member][resource.Name] = true
		}
	}
	return byMember
}
