package configs

import "time"

// DirectoryKey is the part of a login that is looked up in the tenant directory.
type DirectoryKey string

// The directory keys.
const (
	DirectoryByDatabase   DirectoryKey = "database"
	DirectoryByUser       DirectoryKey = "user"
	DirectoryByServerName DirectoryKey = "server_name"
)

// Of returns the name that is looked up for a login.
func (k DirectoryKey) Of(l Login) string {
	switch k {
	case DirectoryByUser:
		return l.User
	case DirectoryByServerName:
		return l.ServerName
	}
	return l.Database
}

// Directory is the source of the tenant directory, which maps names to buckets.
type Directory struct {
	File                 string        `mapstructure:"file" usage:"CSV file that maps names to buckets"`
	Query                string        `mapstructure:"query" usage:"query that returns names and their buckets, instead of a file"`
	ConnectionString     Secret        `mapstructure:"connection_string" usage:"connection string of the catalog database that directory.query runs in"`
	ConnectionStringFile string        `mapstructure:"connection_string_file" usage:"file that contains directory.connection_string"`
	Key                  DirectoryKey  `mapstructure:"key" usage:"login attribute that is looked up: database, user or server_name"`
	RefreshInterval      time.Duration `mapstructure:"refresh_interval" usage:"time between reads of the source (0: only at startup and on reload)"`
	MaxRemovedPercent    int           `mapstructure:"max_removed_percent" usage:"maximum percentage of the names that one read may remove before the source is rejected as incomplete (100: unlimited)"`
}

// Enabled reports whether a directory is configured.
func (d Directory) Enabled() bool { return d.File != "" || d.Query != "" }

func (v *checker) directory() {
	d := v.c.Directory
	v.require(d.File == "" || d.Query == "", "directory.query", d.Query, "cannot be used together with directory.file; remove one of them")
	v.require(d.Query == "" || d.ConnectionString != "", "directory.connection_string", d.ConnectionString, "is required when directory.query is set")
	v.require(d.Query != "" || d.ConnectionString == "", "directory.query", d.Query, "is required when directory.connection_string is set")
	if !d.Enabled() {
		return
	}
	oneOf(v, "directory.key", d.Key, DirectoryByDatabase, DirectoryByUser, DirectoryByServerName)
	v.notNegative("directory.refresh_interval", d.RefreshInterval, "only at startup and on reload")
	v.require(d.MaxRemovedPercent >= 0 && d.MaxRemovedPercent <= 100, "directory.max_removed_percent", d.MaxRemovedPercent, "must be from 0 to 100")
}
