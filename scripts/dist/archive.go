package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"slices"
)

// archive writes a .tar.gz with the program, its examples and its documentation
// in a folder of its own.
func (r release) archive(binary, name string) (err error) {
	files := append([][2]string{{binary, "sluice"}}, r.manual...)
	for _, f := range []string{"docker/systemd/sluice.service", "docker/systemd/sluice.socket"} {
		if !slices.ContainsFunc(r.manual, func(have [2]string) bool { return have[1] == f }) {
			files = append(files, [2]string{filepath.Join(r.root, f), f})
		}
	}
	for _, f := range []string{"proxy.yaml", "buckets.yaml"} {
		files = append(files, [2]string{filepath.Join(r.root, "configs/example", f), "configs/" + f})
	}
	for _, f := range []string{"sluice.1", "sluice.bash", "_sluice", "sluice.fish"} {
		files = append(files, [2]string{filepath.Join(r.work, f), "share/" + f})
	}

	f, err := os.Create(filepath.Join(r.to, name+".tar.gz"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	zipped, err := gzip.NewWriterLevel(f, gzip.BestCompression)
	if err != nil {
		return err
	}
	w := tar.NewWriter(zipped)
	for _, file := range files {
		data, err := os.ReadFile(file[0])
		if err != nil {
			return err
		}
		mode := int64(0o644)
		if file[0] == binary {
			mode = 0o755
		}
		// Neither owner nor time of the machine that builds.
		h := tar.Header{Name: name + "/" + file[1], Mode: mode, Size: int64(len(data)), ModTime: r.time, Format: tar.FormatPAX}
		if err := w.WriteHeader(&h); err != nil {
			return err
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
	}
	return errors.Join(w.Close(), zipped.Close())
}
