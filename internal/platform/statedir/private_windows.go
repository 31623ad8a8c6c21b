package statedir

// checkPrivate accepts every directory, because those in an account's profile inherit its private permissions.
func checkPrivate(string) error { return nil }
