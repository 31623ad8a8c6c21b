package refusal

// remedy returns the sentence that ends an error's text: what the user or the operator can do. It
// is empty where the remedy depends on the circumstances, and so is part of Error.Detail.
func (c Cause) remedy() string {
	const checkServer = " More connections do not help if the server is blocked or slow."
	switch c {
	case Internal:
		return "Please report this as a bug, with the node's log."
	case PoolExhausted:
		return "Retry later, raise max_connections, or set queue_timeout above 0." + checkServer
	case NoRoute: // default_bucket, or a database name that servers share, would send an unknown alias to the wrong server
		return "Correct the connection string, the directory or routes. Add the database to buckets[].databases only if no other server has one of that name."
	case BackendUnavailable:
		return "Retry later. The node's log has the reason."
	case QueueTimeout:
		return "Retry later, or raise max_connections or queue_timeout (login_wait for a login)." + checkServer
	case QueueFull:
		return "Retry later, or raise max_connections or max_queue_size." + checkServer
	case Draining, SessionExpired, BucketRemoved, SlotLost, ClientIdleTimeout, NotRecovered, Moved, CredentialExpired:
		return "Open a new connection."
	case BackendLost:
		return "Open a new connection. A request in progress may or may not have completed."
	case EncryptionRequired:
		return "Set Encrypt=true in the connection string, or change tls.mode."
	case LoginNotSupported:
		return "Use a SQL Server login, or change auth.mode."
	case LoginRejected:
		return "Check the credentials, and auth.users or admin.users."
	case Overloaded:
		return "Retry later, or add nodes."
	case StrayTransaction:
		return "Roll back and begin a new transaction."
	case Paused:
		return "Retry after the operator has run RESUME or ENABLE."
	case LoginRefused:
		return "Open a new connection with valid credentials."
	case StateLost:
		return "Open a new connection. To prevent this, grant VIEW DEFINITION to the login, or raise max_connections."
	case IdleTransactionTimeout, IdleBlockerTimeout, TransactionTimeout:
		return "Open a new connection and repeat the whole transaction."
	case IncompleteTransaction:
		return "Roll back, and then repeat the whole transaction."
	case QueryTimeout:
		return "Tune the query, or raise the timeout."
	case CodeUnread:
		return "Retry later. SHOW POOLING names the lock or permission that is responsible."
	case SessionList:
		return "Give this application a route with pooling: session. For a monitoring tool, add session_list to pins.silence."
	case WrongServer:
		return "Route the database to this bucket first, or route this login to the database's bucket."
	case UnreadResults:
		return "Read or close the other results first, or raise proxy.mars_memory."
	case BucketForbidden:
		return "Correct the connection string, or users[].buckets and users[].databases."
	case TooManyClients:
		return "Close unused connections, or raise the limit."
	case TooManyLogins:
		return "Retry later, reuse connections, or raise the limit."
	case TooManyFailedLogins:
		return "Check the password, wait a few seconds, and retry. See clients.failed_logins."
	case OutOfFiles:
		return "Retry later, or raise the limit (LimitNOFILE in systemd, ulimit -n)."
	case WrongCertificate:
		return "Use this user's certificate, or correct the user's certificate setting."
	case ClientPaused:
		return "Retry later. SHOW PAUSES lists what is on hold."
	}
	return ""
}
