package accounts

import (
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// resourcePool shares the custom resources in the facts of all accounts, because the clusters of a fleet have mostly
// the same CRDs. Equal lists are stored once, and so are the equal entries of different lists. Both are immutable, so
// a reader can keep them after the pool has dropped them. Registry.mu guards the pool.
type resourcePool struct {
	lists     map[contentKey]*sharedList
	resources map[contentKey]*sharedResource
}

// contentKey is a cryptographic hash, so that no agent can replace the resources of another agent's account.
type contentKey [sha256.Size]byte

type sharedList struct {
	key        contentKey
	resources  []*linkv1.CustomResource
	references int
}

type sharedResource struct {
	resource   *linkv1.CustomResource
	references int
}

func newResourcePool() *resourcePool {
	return &resourcePool{lists: map[contentKey]*sharedList{}, resources: map[contentKey]*sharedResource{}}
}

func contentKeyOf(message proto.Message) contentKey {
	content, _ := proto.Marshal(message) // Only invalid UTF-8 fails, which decoding has already rejected.
	return sha256.Sum256(content)
}

// acquire replaces the custom resources of facts with a shared list. It returns the list for release, or nil if there
// are no custom resources.
func (p *resourcePool) acquire(facts *linkv1.Facts) *sharedList {
	resources := facts.GetCustomResources()
	if len(resources) == 0 {
		return nil
	}

	key := contentKeyOf(&linkv1.Facts{CustomResources: resources})
	list := p.lists[key]
	if list == nil {
		list = &sharedList{key: key, resources: make([]*linkv1.CustomResource, len(resources))}
		for i, resource := range resources {
			list.resources[i] = p.acquireResource(resource)
		}
		p.lists[key] = list
	}
	list.references++

	if !slices.Equal(resources, list.resources) { // Facts that are already shared can have concurrent readers.
		facts.CustomResources = list.resources
	}
	return list
}

func (p *resourcePool) acquireResource(resource *linkv1.CustomResource) *linkv1.CustomResource {
	key := contentKeyOf(resource)
	shared := p.resources[key]
	if shared == nil {
		shared = &sharedResource{resource: resource}
		p.resources[key] = shared
	}
	shared.references++
	return shared.resource
}

// release undoes acquire.
func (p *resourcePool) release(list *sharedList) {
	if list == nil {
		return
	}
	list.references--
	if list.references > 0 {
		return
	}

	delete(p.lists, list.key)
	for _, resource := range list.resources {
		key := contentKeyOf(resource)
		p.resources[key].references--
		if p.resources[key].references == 0 {
			delete(p.resources, key)
		}
	}
}
