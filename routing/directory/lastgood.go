package directory

import "sluice.internal/sluice.git/configs"

// Saved returns the node's saved copy without reading the source, or nil if it has no usable one.
func Saved(c *configs.Config) *State {
	if !c.Directory.Enabled() {
		return nil
	}
	s := newState(c)
	var err error
	if s.Mapping, s.Read, err = loadSaved(savedPath(c, s.id), s.id, false); err != nil {
		return nil
	}
	return &s
}

// Copied is like Saved for another node's mapping, which may be nil.
func Copied(c *configs.Config, peer *Copy) *State {
	s := newState(c)
	if peer == nil || peer.Data == nil {
		return nil
	}
	var err error
	if s.Mapping, s.Read, err = decodeExport(peer.Data, s.key); err != nil {
		return nil
	}
	s.unsaved = true
	return &s
}
