package testenv

import (
	"context"
	"fmt"
	"io"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// PluginJar builds the plugin, or finds it built, and returns its jar.
func PluginJar(ctx context.Context, progress io.Writer) (string, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return "", err
	}
	return cache.PluginJar(ctx)
}

// Parts are the programs and files that an environment is made of, for whoever starts them in another way than Up does:
// in containers.
type Artifacts struct {
	Kube, Kwok, KwokStages, Kubectl string
	MariaDB, MariaDBInstall         string
	Java                            string
	// ClassPath is that of Clouddriver, with the class to start.
	ClassPath, ClouddriverMain string
	// Jakarta: this Clouddriver is of the newer generation, which has to be told that its database is a MariaDB.
	Jakarta bool
}

// FindParts builds or finds the parts for a version of Clouddriver, or for another one of its generation if that is
// missing.
func FindArtifacts(ctx context.Context, version string, progress io.Writer) (*Artifacts, error) {
	cache, err := openCacheWithProgress(progress)
	if err != nil {
		return nil, err
	}
	artifacts := &Artifacts{}
	for _, step := range []struct {
		into *string
		find func() (string, error)
	}{
		{&artifacts.Kube, func() (string, error) { return cache.Go(ctx, build.Kube()) }},
		{&artifacts.Kwok, func() (string, error) { return cache.Go(ctx, build.Kwok()) }},
		{&artifacts.KwokStages, func() (string, error) { return cache.KwokStages(ctx) }},
		{&artifacts.Kubectl, func() (string, error) { return cache.Go(ctx, build.Kubectl()) }},
		{&artifacts.MariaDB, func() (string, error) { return cache.Tool(ctx, build.MariaDB()) }},
		{&artifacts.MariaDBInstall, func() (string, error) { return cache.Tool(ctx, build.MariaDBInstall()) }},
		{&artifacts.Java, func() (string, error) { return cache.Tool(ctx, build.Java()) }},
		{&artifacts.ClassPath, func() (string, error) {
			found, err := cache.ClouddriverOrSameGeneration(ctx, version)
			if err != nil {
				return "", err
			}
			artifacts.Jakarta, artifacts.ClouddriverMain = found.Generation == build.Jakarta, found.Main
			return found.ClassPath, nil
		}},
	} {
		if *step.into, err = step.find(); err != nil {
			return nil, err
		}
	}
	return artifacts, nil
}

// MakeNodes makes the nodes that a kwok plays, and waits until pods can be bound to them.
func CreateNodes(ctx context.Context, kubeconfig string) error {
	client, err := newKubeClient(kubeconfig)
	if err != nil {
		return err
	}
	return createNodes(ctx, client)
}

func openCacheWithProgress(progress io.Writer) (*build.Cache, error) {
	cache, err := build.Open()
	if err == nil {
		cache.OnProgress = func(text string) { _, _ = fmt.Fprintln(progress, text) }
	}
	return cache, err
}
