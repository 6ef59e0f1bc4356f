// Package standin assembles stand-ins for the images that spinnaker-kustomize pulls, because a node has no route to
// their registries. A stand-in runs the real program, with this machine's shell, libraries and Java.
package standin

import (
	"context"
	_ "embed"
	"fmt"
	"path/filepath"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/registry"
)

// javaOptions save CPU time, and keep a service from contacting plugin repositories or a metadata service. They must
// not configure anything else, or a test could pass with settings that users lack.
const javaOptions = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xverify:none " +
	"-Dcom.amazonaws.sdk.disableEc2Metadata=true -Daws.disableEc2Metadata=true " +
	"-Dspinnaker.extensibility.enable-default-repositories=false"

//go:embed mysql.sh
var mysqlEntrypoint string

// Image is a stand-in. Its name omits the registry's host.
type Image struct {
	name, tag string
	layers    []*layer
	script    string
}

// Find locates the programs of all stand-ins. tag is the tag of Spinnaker's services.
func Find(ctx context.Context, cache *build.Cache, tag string) ([]Image, error) {
	services, err := findServices(ctx, cache, tag)
	if err != nil {
		return nil, err
	}
	stores, err := findStores(ctx, cache)
	return append(services, stores...), err
}

func findServices(ctx context.Context, cache *build.Cache, tag string) (images []Image, err error) {
	kubectl, err := cache.Go(ctx, build.FastKubectl())
	if err != nil {
		return nil, err
	}
	// Services with the same Java share a layer, which is packed once.
	bases := make(map[string]*layer)
	for _, name := range build.PublishedServices() {
		classPath, main, err := findService(ctx, cache, name, tag)
		if err != nil {
			return nil, err
		}
		java, err := cache.JavaFor(ctx, classPath, main)
		if err != nil {
			return nil, err
		}
		base := bases[java.Program]
		if base == nil {
			base = newBaseLayer(java.Program, kubectl)
			bases[java.Program] = base
		}

		home := filepath.Join(filepath.SplitList(classPath)[0], "../..")
		service := &layer{args: []string{name, home},
			script: `mkdir -p -m 777 "opt/$1/plugins"; ln -s "$2"/{bin,config,lib} "opt/$1"`}
		images = append(images, Image{name: "spinnaker/" + name, tag: tag, layers: []*layer{base, service},
			script: fmt.Sprintf("NO_GCE_CHECK=true JAVA_HOME=/opt/java JAVA_TOOL_OPTIONS=%q exec /opt/%s/bin/%[2]s",
				javaOptions, name)})
	}
	return images, nil
}

// findService returns a service's class path and main class. Only Clouddriver must have the given release.
func findService(ctx context.Context, cache *build.Cache, name, release string) (classPath, main string, err error) {
	if name == "clouddriver" {
		clouddriver, err := cache.Clouddriver(ctx, release)
		if err != nil {
			return "", "", err
		}
		return clouddriver.ClassPath, clouddriver.Main, nil
	}

	service, err := cache.Service(ctx, name)
	if err != nil {
		return "", "", err
	}
	return service.ClassPath, service.Main, nil
}

// newBaseLayer returns the layer with a service's shell, Java and kubectl.
func newBaseLayer(java, kubectl string) *layer {
	return &layer{args: []string{java, kubectl}, script: `
add_programs sh bash env echo ls sed tr uname xargs
home=$(dirname "$(realpath "$1")")/..
mkdir -p opt/java etc home/spinnaker
chmod 777 home/spinnaker
ln -s "$home"/{bin,conf,lib} opt/java
add_libraries "$1" "$home/lib/server/libjvm.so"
ln -s "$2" usr/bin/kubectl
echo spinnaker:x:10111:10111::/home/spinnaker:/bin/sh >etc/passwd`}
}

func findStores(ctx context.Context, cache *build.Cache) ([]Image, error) {
	mysql, err := cache.MySQL(ctx)
	if err != nil {
		return nil, err
	}
	// MySQL's download has no client, so the image has MariaDB's.
	if _, err := cache.Tool(ctx, build.MariaDB()); err != nil {
		return nil, err
	}
	redis, err := cache.Tool(ctx, build.Redis())
	if err != nil {
		return nil, err
	}
	layers := []*layer{{args: []string{mysql, redis}, script: `
add_programs bash env cat cp mkdir sleep mariadb redis-cli
add_libraries "$1" "$2"
mv usr/bin/mariadb usr/bin/mysql
mv usr/bin/redis-cli usr/bin/valkey-cli
ln -s "$2" usr/bin/redis-server
ln -s "$(dirname "$1")/.." usr/mysql
printf '#!/bin/bash\n: </dev/tcp/127.0.0.1/3306\n' >usr/bin/mysqladmin
chmod +x usr/bin/mysqladmin`}}
	return []Image{
		{name: "library/mysql", tag: "8.0", layers: layers, script: mysqlEntrypoint},
		{name: "valkey/valkey", tag: "8", layers: layers, script: "exec redis-server --protected-mode no --dir /data"},
	}, nil
}

// Push pushes the image to the registry at address.
func (i Image) Push(ctx context.Context, address string) error {
	var blobs []*registry.Blob
	for _, l := range i.layers {
		if l.blob == nil {
			archive, err := l.pack(ctx)
			if err != nil {
				return fmt.Errorf("assemble %s: %w", i.name, err)
			}
			l.blob = registry.NewBlob(archive)
		}
		blobs = append(blobs, l.blob)
	}
	return registry.PushLayers(address, i.name, i.tag, blobs, nil, []string{"bash", "-c", i.script})
}
