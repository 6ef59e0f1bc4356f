package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// archiveLimit is how long Java may take to write an archive.
const archiveTimeout = 5 * time.Minute

// ArchiveClasses starts a Clouddriver once and keeps, in the cache, what Java made of its classes: each later start
// takes half the time. It does nothing if that is there.
func ArchiveClasses(ctx context.Context, release string) error {
	cache, err := build.Open()
	if err != nil {
		return err
	}
	clouddriver, err := cache.ClouddriverOrSameGeneration(ctx, release)
	if err != nil {
		return err
	}
	java, err := cache.Tool(ctx, build.Java())
	if err != nil {
		return err
	}
	key, err := archiveKey(java, clouddriver)
	if err != nil {
		return err
	}
	_, err = cache.Once(ctx, archiveCacheName, key, func(path string) error {
		return createArchive(ctx, clouddriver.Release, path)
	})
	return err
}

// archives is the name of Java's archives in the cache.
const archiveCacheName = "class-archive"

// archiveKey is another one for whatever Java would refuse an archive for.
func archiveKey(java string, clouddriver *build.Clouddriver) (string, error) {
	program, err := filepath.EvalSymlinks(java)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(program)
	if err != nil {
		return "", err
	}
	return build.Digest(nil, program, info.ModTime().String(), clouddriver.ClassPath)
}

// keptArchive is the archive of a Clouddriver's classes, if there is one.
func cachedArchive(cache *build.Cache, java string, clouddriver *build.Clouddriver) string {
	key, err := archiveKey(java, clouddriver)
	if err != nil {
		return ""
	}
	return cache.Lookup(archiveCacheName, key)
}

// archive has Java write the archive at the end of a Clouddriver.
func createArchive(ctx context.Context, release, path string) (err error) {
	dir, err := os.MkdirTemp("", "fairlead-archive-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	env, err := Up(ctx, Options{
		Dir: dir, Clouddriver: release, Cluster: EmbeddedCluster, DiesWithParent: true, WithoutKubectl: true,
		JavaArgs: []string{"-XX:ArchiveClassesAtExit=" + path},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, Down(context.WithoutCancel(ctx), dir)) }()
	p, err := env.table.Get("clouddriver")
	if err != nil {
		return err
	}
	if err := p.Stop(ctx, archiveTimeout); err != nil {
		return err
	}
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("java wrote no archive of Clouddriver's classes: %w; end of its log:\n%s", err, tailLog(p.Log))
	}
	return nil
}
