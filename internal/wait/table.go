package wait

import "sluice.internal/sluice.git/internal/refusal"

// Reasons that apply before a request joins its bucket's queue.
const (
	CPU          Reason = "cpu"
	Memory       Reason = "memory"
	ClientPaused Reason = "client_paused"
	Lookup       Reason = "code_lookup"
)

// Lock is the reason of a request that is set aside, because it would wait for a lock on the server.
const Lock Reason = "lock"

// Reasons that apply to a whole queue.
const (
	BucketPaused        Reason = "bucket_paused"
	BucketRestarting    Reason = "bucket_restarting"
	BucketRemoved       Reason = "bucket_removed"
	ServerUnreachable   Reason = "server_unreachable"
	ServerFull          Reason = "server_full"
	DatabaseUnavailable Reason = "database_unavailable"
	ServerError         Reason = "server_error"
	NoSlots             Reason = "no_slots"
	NodeFull            Reason = "node_full"
	PoolFull            Reason = "pool_full"
	OutOfFiles          Reason = "out_of_files"
	Reserve             Reason = "reserve"
	LoginLimit          Reason = "login_limit"
)

// Reasons that apply to one request, even if a connection is free.
const (
	TenantLimit     Reason = "tenant_limit"
	UserLimit       Reason = "user_limit"
	PinMargin       Reason = "pin_margin"
	CodeShare       Reason = "code_share"
	LastForLookup   Reason = "last_for_lookup"
	LastForCalls    Reason = "last_for_calls"
	LookupStarved   Reason = "lookup_starved"
	TicketExpired   Reason = "ticket_expired"
	PasswordRefused Reason = "password_refused"
)

// Reasons that apply while a connection is made ready.
const (
	Preparing   Reason = "preparing"
	ServerLogin Reason = "server_login"
)

// Texts, limits and remedies that several reasons share.
const (
	unavailableText = "the server or the database is unavailable"
	allInUseText    = "all connections of this node are in use"
	atOwnLimitText  = "the tenant or user has reached its connection limit"
	notReadyText    = "a connection must first be reset, replaced or allowed to log in"

	noLimit        = "None"
	queueWaitLimit = "`queue_timeout`"
	codeWaitLimit  = "`queue_timeout`, but at least 3 seconds if the reason applies on arrival"

	poolFullRemedy = "SHOW POOLING lists what uses the connections. Raise max_connections only if SQL Server has spare capacity."
	lookupRemedy   = "SHOW POOLING names the lock or permission that delays the lookups."
)

// table is constant. Its first row stands for no reason. After a change, run make generate.
var table = [...]Description{
	{},
	{
		Reason:       CPU,
		Text:         "this node is short of CPU",
		Limit:        "`queue_timeout`, but at least 10 seconds",
		Error:        refusal.QueueTimeout,
		Remedy:       "Add nodes or cores.",
		ClientRemedy: "Retry later, or add nodes or cores.",
	},
	{
		Reason:       Memory,
		Text:         "this node is near its memory limit",
		Limit:        "Refused instead of waiting",
		Error:        refusal.QueueFull,
		Remedy:       "Add nodes or memory.",
		ClientRemedy: "Retry later, or add nodes or memory.",
	},
	{
		Reason: ClientPaused,
		Text:   "a pause applies to the client",
		Limit:  "`queue_timeout`, counted from the request's arrival",
		Error:  refusal.ClientPaused,
		Remedy: "SHOW PAUSES lists what is on hold, and why.",
	},
	{
		Reason: Lookup,
		Text:   "a lookup of stored code is in progress",
		Limit:  "2 seconds, without an error. If the request cannot run without the result, `queue_timeout`, but at least 2 seconds.",
		Error:  refusal.CodeUnread,
		Remedy: lookupRemedy,
	},
	{
		Reason: Lock,
		Text:   "the request is set aside until a lock on the server is free",
		Limit:  noLimit,
		Remedy: "SHOW BLOCKERS names the blocker.",
	},
	{
		Reason:       BucketPaused,
		Text:         "the bucket is paused",
		Limit:        queueWaitLimit,
		Error:        refusal.Paused,
		Remedy:       "Run RESUME or ENABLE for the bucket.",
		ClientRemedy: "Retry after the operator has run RESUME or ENABLE.",
	},
	{
		Reason: BucketRestarting,
		Text:   "the bucket's governor failed, and its connections are being closed",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "The bucket recovers automatically. Report this as a bug, with the node's log.",
	},
	{
		Reason: BucketRemoved,
		Text:   "the bucket is being removed",
		Limit:  "Refused instead of waiting",
		Error:  refusal.BucketRemoved,
		Remedy: "Route its clients to another bucket.",
	},
	{
		Reason: ServerUnreachable,
		Text:   unavailableText,
		Format: "the server is unreachable: %v",
		Limit:  queueWaitLimit,
		Error:  refusal.BackendUnavailable,
		Remedy: "SHOW BUCKETS shows the server's last error",
	},
	{
		Reason: ServerFull,
		Text:   unavailableText,
		Format: "the server has reached its connection limit: %v",
		Limit:  queueWaitLimit,
		Remedy: "Lower max_connections to what the server allows, or raise the server's limit.",
	},
	{
		Reason: DatabaseUnavailable,
		Text:   unavailableText,
		Format: "database %q is unavailable: %v",
		Limit:  queueWaitLimit,
		Remedy: "Bring the database online.",
	},
	{
		Reason: ServerError,
		Text:   "the server fails logins or setup queries",
		Format: "the server fails logins or setup queries: %v",
		Limit:  queueWaitLimit,
		Remedy: "Check the server's error log, its memory and its logon triggers.",
	},
	{
		Reason: NoSlots,
		Text:   allInUseText,
		Format: "this node holds none of the bucket's %d slots",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Check that the node reaches Redis, and that max_connections is at least the number of nodes.",
	},
	{
		Reason: NodeFull,
		Text:   allInUseText,
		Format: "all %d connections of this node are in use, out of max_connections %d for the fleet",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: poolFullRemedy,
	},
	{
		Reason: OutOfFiles,
		Text:   "this node has too few file descriptors for another server connection",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Raise the limit (LimitNOFILE in systemd, or ulimit -n) and restart the node, or add nodes.",
	},
	{
		Reason: PoolFull,
		Text:   allInUseText,
		Format: "all %d connections are in use",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: poolFullRemedy,
	},
	{
		Reason: Reserve,
		Text:   "all connections are in use except the reserve",
		Format: "all connections are in use except %d of the reserve, which is for stalls (reserve_connections)",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: poolFullRemedy,
	},
	{
		Reason: LoginLimit,
		Text:   notReadyText,
		Format: "%d logins to the server are in progress, which is the limit (pool.max_parallel_logins)",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Check the server's load and logon triggers, or raise pool.max_parallel_logins.",
	},
	{
		Reason: TenantLimit,
		Text:   atOwnLimitText,
		Format: "%q has reached its limit of %d connections on this node",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Reduce the tenant's load, or raise its max_connections in the fairness settings.",

		ClientRemedy: "Retry later, or raise the tenant's max_connections in the fairness settings.",
	},
	{
		Reason: UserLimit,
		Text:   atOwnLimitText,
		Format: "user %q has reached its limit of %d connections on this node",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Reduce the user's load, or raise users[].max_connections.",

		ClientRemedy: "Retry later, or raise users[].max_connections.",
	},
	{
		Reason: PinMargin,
		Text:   "the request would pin a connection, and the last ones are kept for requests that do not pin",
		Format: "the request would pin a connection, and the last %d on this node are kept for requests that do not pin (see SHOW POOLING)",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "SHOW PINS lists the pins. Remove their causes, or raise max_connections.",
	},
	{
		Reason: CodeShare,
		Text:   "clients that have run unread stored code, and lookups of such code, have their share of the connections (see SHOW POOLING)",
		Limit:  codeWaitLimit,
		Error:  refusal.CodeUnread,
		Remedy: lookupRemedy,
	},
	{
		Reason: LastForLookup,
		Text:   "the last connection is kept for the lookup of stored code that is not read yet (see SHOW POOLING)",
		Limit:  codeWaitLimit,
		Error:  refusal.CodeUnread,
		Remedy: lookupRemedy,
	},
	{
		Reason: LastForCalls,
		Text:   "the last connection is kept until the stored code that the client may call has been read",
		Limit:  codeWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: lookupRemedy,
	},
	{
		Reason: LookupStarved,
		Text:   "no connection is available for a lookup of stored code",
		Limit:  "Applies only to Sluice's own lookups",
		Error:  refusal.CodeUnread,
		Remedy: "None. The lookup borrows a pinned client's connection.",
	},
	{
		Reason: TicketExpired,
		Text:   "the client's ticket has expired, so the request waits for an open connection",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Reconnect the client with a new ticket.",
	},
	{
		Reason: PasswordRefused,
		Text:   "the server refused the client's password, so the request waits for an open connection",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "Reconnect the client with the current password.",
	},
	{
		Reason: Preparing,
		Text:   notReadyText,
		Format: "the request is about to be served",
		Limit:  queueWaitLimit,
		Error:  refusal.QueueTimeout,
		Remedy: "If this lasts, check the server's load.",
	},
	{
		Reason: ServerLogin,
		Text:   "a login to the server is in progress",
		Limit:  "`connection_timeout` for each attempt",
		Error:  refusal.BackendUnavailable,
		Remedy: "If this lasts, check the server's load and logon triggers.",
	},
}
