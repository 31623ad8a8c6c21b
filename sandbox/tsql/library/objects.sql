CREATE PROCEDURE sp_help @objname nvarchar(776) = NULL AS
SET NOCOUNT ON
DECLARE @id int = OBJECT_ID(@objname), @n int
IF @objname IS NULL
BEGIN
	SELECT name AS Name, SCHEMA_NAME(schema_id) AS Owner, LOWER(REPLACE(type_desc, '_', ' ')) AS Object_type FROM sys.objects ORDER BY 2, 3 DESC, 1
	RETURN 0
END
IF @id IS NULL AND TYPE_ID(@objname) IS NOT NULL
BEGIN
	SELECT name AS Type_name, TYPE_NAME(system_type_id) AS Storage_type, max_length AS Length, CAST(precision AS int) AS Prec, CAST(scale AS int) AS Scale,
		CASE is_nullable WHEN 1 THEN 'yes' ELSE 'no' END AS Nullable, 'none' AS Default_name, 'none' AS Rule_name, collation_name AS Collation
	FROM sys.types WHERE user_type_id = TYPE_ID(@objname)
	RETURN 0
END
IF @id IS NULL
BEGIN
	DECLARE @db sysname = DB_NAME()
	RAISERROR(15009, 16, 1, @objname, @db)
	RETURN 1
END
SELECT name AS Name, SCHEMA_NAME(schema_id) AS Owner, LOWER(REPLACE(REPLACE(type_desc, 'SQL_', ''), '_', ' ')) AS Type, create_date AS Created_datetime
FROM sys.objects WHERE object_id = @id
IF EXISTS (SELECT 1 FROM sys.parameters WHERE object_id = @id)
	SELECT name AS Parameter_name, TYPE_NAME(user_type_id) AS Type, max_length AS Length, CAST(precision AS int) AS Prec, CAST(scale AS int) AS Scale, parameter_id AS Param_order
	FROM sys.parameters WHERE object_id = @id
IF NOT EXISTS (SELECT 1 FROM sys.columns WHERE object_id = @id)
	RETURN 0
SELECT name AS Column_name, TYPE_NAME(user_type_id) AS Type, CASE is_computed WHEN 1 THEN 'yes' ELSE 'no' END AS Computed, CAST(max_length AS int) AS Length,
	CASE WHEN precision > 0 THEN CAST(precision AS char(5)) ELSE '     ' END AS Prec, CASE WHEN precision > 0 THEN CAST(scale AS char(5)) ELSE '     ' END AS Scale,
	CASE is_nullable WHEN 1 THEN 'yes' ELSE 'no' END AS Nullable,
	CASE WHEN TYPE_NAME(system_type_id) NOT IN ('char', 'varchar', 'binary', 'varbinary') THEN '(n/a)' ELSE 'no' END AS TrimTrailingBlanks,
	CASE WHEN TYPE_NAME(system_type_id) NOT IN ('char', 'varchar', 'binary', 'varbinary') THEN '(n/a)' WHEN is_nullable = 1 THEN 'yes' ELSE 'no' END AS FixedLenNullInSource, collation_name AS Collation
FROM sys.columns WHERE object_id = @id ORDER BY column_id
IF EXISTS (SELECT 1 FROM sys.identity_columns WHERE object_id = @id)
	SELECT name AS [Identity], CAST(seed_value AS numeric(38,0)) AS Seed, CAST(increment_value AS numeric(38,0)) AS Increment, 0 AS [Not For Replication]
	FROM sys.identity_columns WHERE object_id = @id
ELSE
	SELECT 'No identity column defined.' AS [Identity], CAST(NULL AS numeric(38,0)) AS Seed, CAST(NULL AS numeric(38,0)) AS Increment, CAST(NULL AS int) AS [Not For Replication]
SELECT 'No rowguidcol column defined.' AS RowGuidCol
IF NOT EXISTS (SELECT 1 FROM sys.tables WHERE object_id = @id)
	RETURN 0
SELECT 'PRIMARY' AS Data_located_on_filegroup
EXEC sp_helpindex @objname
EXEC sp_helpconstraint @objname, 'nomsg'
GO
CREATE PROCEDURE sp_helpindex @objname nvarchar(776) AS
SET NOCOUNT ON
DECLARE @id int = OBJECT_ID(@objname)
IF @id IS NULL
BEGIN
	DECLARE @db sysname = DB_NAME()
	RAISERROR(15009, 16, 1, @objname, @db)
	RETURN 1
END
IF NOT EXISTS (SELECT 1 FROM sys.indexes WHERE object_id = @id AND index_id > 0)
BEGIN
	PRINT 'The object ''' + @objname + ''' does not have any indexes, or you do not have permissions.'
	RETURN 0
END
SELECT name AS index_name,
	LOWER(type_desc) + CASE is_unique WHEN 1 THEN ', unique' ELSE '' END + CASE is_primary_key WHEN 1 THEN ', primary key' ELSE '' END
		+ CASE is_unique_constraint WHEN 1 THEN ', unique key' ELSE '' END + ' located on PRIMARY' AS index_description,
	(SELECT STRING_AGG(COL_NAME(c.object_id, c.column_id) + CASE c.is_descending_key WHEN 1 THEN '(-)' ELSE '' END, ', ') WITHIN GROUP (ORDER BY c.key_ordinal)
		FROM sys.index_columns c WHERE c.object_id = i.object_id AND c.index_id = i.index_id AND c.key_ordinal > 0) AS index_keys
FROM sys.indexes i WHERE object_id = @id AND index_id > 0 ORDER BY name
GO
CREATE PROCEDURE sp_helpconstraint @objname nvarchar(776), @nomsg varchar(5) = 'msg' AS
SET NOCOUNT ON
DECLARE @id int = OBJECT_ID(@objname)
IF @id IS NULL
BEGIN
	DECLARE @db sysname = DB_NAME()
	RAISERROR(15009, 16, 1, @objname, @db)
	RETURN 1
END
IF @nomsg <> 'nomsg'
	SELECT @objname AS [Object Name]
DECLARE @c TABLE (constraint_type nvarchar(146), constraint_name sysname, delete_action nvarchar(11), update_action nvarchar(11), constraint_keys nvarchar(max))
INSERT @c SELECT CASE type WHEN 'PK' THEN 'PRIMARY KEY (clustered)' ELSE 'UNIQUE (non-clustered)' END, name, '(n/a)', '(n/a)',
	(SELECT STRING_AGG(COL_NAME(c.object_id, c.column_id), ', ') WITHIN GROUP (ORDER BY c.key_ordinal) FROM sys.index_columns c WHERE c.object_id = k.parent_object_id AND c.index_id = k.unique_index_id)
	FROM sys.key_constraints k WHERE parent_object_id = @id
INSERT @c SELECT 'FOREIGN KEY', name, REPLACE(delete_referential_action_desc, '_', ' '), REPLACE(update_referential_action_desc, '_', ' '),
	(SELECT STRING_AGG(COL_NAME(c.parent_object_id, c.parent_column_id), ', ') FROM sys.foreign_key_columns c WHERE c.constraint_object_id = f.object_id)
	+ ' REFERENCES ' + DB_NAME() + '.' + OBJECT_SCHEMA_NAME(referenced_object_id) + '.' + OBJECT_NAME(referenced_object_id)
	FROM sys.foreign_keys f WHERE parent_object_id = @id
INSERT @c SELECT 'CHECK ' + ISNULL('on column ' + COL_NAME(parent_object_id, parent_column_id), 'Table Level '), name, '(n/a)', '(n/a)', definition FROM sys.check_constraints WHERE parent_object_id = @id
INSERT @c SELECT 'DEFAULT on column ' + COL_NAME(parent_object_id, parent_column_id), name, '(n/a)', '(n/a)', definition FROM sys.default_constraints WHERE parent_object_id = @id
IF EXISTS (SELECT 1 FROM @c)
	SELECT constraint_type, constraint_name, delete_action, update_action, '(n/a)' AS status_enabled, '(n/a)' AS status_for_replication, constraint_keys
	FROM @c ORDER BY constraint_type, constraint_name
ELSE
	PRINT 'No constraints are defined on object ''' + @objname + ''', or you do not have permissions.'
IF EXISTS (SELECT 1 FROM sys.foreign_keys WHERE referenced_object_id = @id)
	SELECT DB_NAME() + '.' + OBJECT_SCHEMA_NAME(parent_object_id) + '.' + OBJECT_NAME(parent_object_id) + ': ' + name AS [Table is referenced by foreign key]
	FROM sys.foreign_keys WHERE referenced_object_id = @id
ELSE
	PRINT 'No foreign keys reference table ''' + @objname + ''', or you do not have permissions on referencing tables.'
GO
CREATE PROCEDURE sp_helptext @objname nvarchar(776), @columnname sysname = NULL AS
SET NOCOUNT ON
DECLARE @id int = OBJECT_ID(@objname), @text nvarchar(max) = OBJECT_DEFINITION(OBJECT_ID(@objname))
IF @id IS NULL
BEGIN
	DECLARE @db sysname = DB_NAME()
	RAISERROR(15009, 16, 1, @objname, @db)
	RETURN 1
END
IF @text IS NULL
BEGIN
	RAISERROR(15197, 16, 1, @objname)
	RETURN 1
END
SELECT CAST(REPLACE(value, CHAR(13), '') + CHAR(13) + CHAR(10) AS nvarchar(255)) AS Text FROM STRING_SPLIT(@text, CHAR(10), 1) ORDER BY ordinal
GO
CREATE PROCEDURE sp_spaceused @objname nvarchar(776) = NULL, @updateusage varchar(5) = 'false' AS
SET NOCOUNT ON
IF @objname IS NULL
BEGIN
	SELECT DB_NAME() AS database_name, '8.00 MB' AS database_size, '0.00 MB' AS [unallocated space]
	SELECT '8192 KB' AS reserved, '4096 KB' AS data, '2048 KB' AS index_size, '2048 KB' AS unused
	RETURN 0
END
DECLARE @id int = OBJECT_ID(@objname)
IF @id IS NULL
BEGIN
	DECLARE @db sysname = DB_NAME()
	RAISERROR(15009, 16, 1, @objname, @db)
	RETURN 1
END
SELECT OBJECT_NAME(@id) AS name, CAST(MAX(rows) AS char(20)) AS rows, '72 KB' AS reserved, '8 KB' AS data, '8 KB' AS index_size, '56 KB' AS unused
FROM sys.partitions WHERE object_id = @id
