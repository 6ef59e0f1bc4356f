package stubs

import (
	"fmt"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/internal/testing/stubrpc"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// clusterService serves the fake clusters to the generator's process.
type clusterService struct{ byAccount sync.Map }

// Read returns an item for each key of the query, or all objects of its kind.
func (s *clusterService) Read(query stubrpc.Query, objects *[]stubrpc.Object) error {
	cluster, found := s.byAccount.Load(query.Account)
	if !found {
		return fmt.Errorf("no cluster %s", query.Account)
	}
	store := cluster.(*fakekube.Cluster).Store(query.Group, query.Plural)
	if store == nil {
		return fmt.Errorf("cluster %s has no %s", query.Account, query.Plural)
	}

	if len(query.Keys) == 0 {
		for _, o := range store.List("") {
			key := stubrpc.Key{Namespace: o.Namespace, Name: o.Name}
			*objects = append(*objects, stubrpc.Object{Key: key, UID: o.UID, JSON: o.JSON})
		}
		return nil
	}
	for _, key := range query.Keys {
		o, _ := store.Get(key.Namespace, key.Name) // A missing object has no JSON.
		*objects = append(*objects, stubrpc.Object{Key: key, UID: o.UID, JSON: o.JSON})
	}
	return nil
}

// DefineCRDs adds the CRDs that every stub reports to a cluster that a real agent serves.
func DefineCRDs(cluster *fakekube.Cluster) error {
	for n := range stubrpc.CRDCount {
		group, kind := stubrpc.CRD(n)
		plural := strings.ToLower(kind) + "s"
		cluster.Define(fakekube.Resource{Group: group, Version: "v1", Kind: kind, Plural: plural, Custom: true})
		content := fmt.Appendf(nil, `{"spec":{"group":%q,"scope":"Namespaced","names":{"kind":%q,"plural":%q},`+
			`"versions":[{"name":"v1","served":true,"storage":true}]}}`, group, kind, plural)
		if err := cluster.Put("customresourcedefinitions", "", plural+"."+group, content); err != nil {
			return err
		}
	}
	return nil
}
