package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// manualDir is where packages install the manual.
const manualDir = "/usr/share/doc/sluice/"

// packageInfo describes a package: nfpm.yaml and the manual.
func (r release) packageInfo(binary, arch, format string) (*nfpm.Info, error) {
	values := map[string]string{
		"BINARY": binary, "ROOT": r.root, "WORK": r.work, "ARCH": arch, "VERSION": r.version,
		"HERE": filepath.Join(r.root, "scripts", "dist"),
	}
	text, err := os.ReadFile(filepath.Join(values["HERE"], "nfpm.yaml"))
	if err != nil {
		return nil, err
	}
	// Expand the variables here, because nfpm expands them only in some fields.
	config, err := nfpm.Parse(strings.NewReader(os.Expand(string(text), func(name string) string { return values[name] })))
	if err != nil {
		return nil, err
	}
	info, err := config.Get(format)
	if err != nil {
		return nil, err
	}
	for _, f := range r.manual {
		info.Contents = append(info.Contents, &files.Content{Source: f[0], Destination: manualDir + f[1], FileInfo: &files.ContentFileInfo{Mode: 0o644}})
	}
	info = nfpm.WithDefaults(info)
	info.MTime, info.RPM.BuildHost = r.time, "localhost"
	for _, c := range info.Contents {
		c.FileInfo.MTime = r.time
	}
	return info, nil
}

// pack writes a package.
func (r release) pack(binary, arch, format string) (err error) {
	info, err := r.packageInfo(binary, arch, format)
	if err != nil {
		return err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(r.to, packager.ConventionalFileName(info)))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return packager.Package(info, f)
}
