-- What people type first. A statement that must fail has the number of its error above it.
SELECT @@VERSION
GO
SELECT @@SERVERNAME, @@SERVICENAME
GO
SELECT GETDATE(), SYSDATETIME(), CURRENT_TIMESTAMP
GO
SELECT name FROM sys.databases
GO
SELECT name FROM master.dbo.sysdatabases
GO
SELECT * FROM sys.databases
GO
sp_databases
GO
EXEC sp_who
GO
EXEC sp_who2
GO
sp_who2 active
GO
USE app
GO
SELECT DB_NAME()
GO
CREATE TABLE people (id INT IDENTITY(1,1) PRIMARY KEY, name NVARCHAR(100) NOT NULL, age INT NULL, born DATE, salary DECIMAL(10,2) DEFAULT 0)
GO
INSERT INTO people (name, age, born, salary) VALUES ('Ann', 30, '1990-01-02', 100.5), ('Bob', 41, '1980-05-06', 90), ('Cid', NULL, NULL, 70)
GO
SELECT * FROM people
GO
SELECT TOP 10 * FROM dbo.people ORDER BY name DESC
GO
SELECT TOP (50) PERCENT * FROM people
GO
sp_help people
GO
EXEC sp_help 'people'
GO
EXEC sp_help
GO
EXEC sp_columns people
GO
EXEC sp_tables
GO
SELECT * FROM INFORMATION_SCHEMA.TABLES
GO
SELECT * FROM INFORMATION_SCHEMA.COLUMNS WHERE TABLE_NAME = 'people'
GO
SELECT TABLE_SCHEMA, TABLE_NAME FROM INFORMATION_SCHEMA.VIEWS
GO
SELECT ROUTINE_NAME FROM INFORMATION_SCHEMA.ROUTINES
GO
SELECT * FROM sys.tables
GO
SELECT * FROM sysobjects WHERE xtype = 'U'
GO
SELECT * FROM sys.objects WHERE type = 'U'
GO
SELECT * FROM syscolumns WHERE id = OBJECT_ID('people')
GO
EXEC sp_spaceused
GO
EXEC sp_spaceused 'people'
GO
CREATE TABLE orders (id INT PRIMARY KEY, person_id INT FOREIGN KEY REFERENCES people(id), total MONEY, placed DATETIME DEFAULT GETDATE())
GO
INSERT orders (id, person_id, total) VALUES (1, 1, 10), (2, 1, 20), (3, 2, 5)
GO
SELECT p.name, SUM(o.total) AS total FROM people p JOIN orders o ON o.person_id = p.id GROUP BY p.name HAVING SUM(o.total) > 1 ORDER BY total DESC
GO
SELECT p.name, o.total FROM people p LEFT OUTER JOIN orders o ON o.person_id = p.id
GO
SELECT p.name, x.total FROM people p CROSS APPLY (SELECT TOP 1 total FROM orders o WHERE o.person_id = p.id ORDER BY total DESC) x
GO
SELECT p.name, x.n FROM people p OUTER APPLY (SELECT COUNT(*) AS n FROM orders o WHERE o.person_id = p.id) x
GO
SELECT name, CASE WHEN age > 35 THEN 'old' ELSE 'young' END AS kind FROM people
GO
SELECT name, ROW_NUMBER() OVER (ORDER BY age) AS rn, RANK() OVER (ORDER BY age) FROM people
GO
SELECT name, LAG(age) OVER (ORDER BY id), LEAD(age, 1, 0) OVER (ORDER BY id) FROM people
GO
SELECT STRING_AGG(name, ', ') FROM people
GO
SELECT STRING_AGG(name, ', ') WITHIN GROUP (ORDER BY name DESC) FROM people
GO
SELECT value FROM STRING_SPLIT('a,b,c', ',')
GO
SELECT CONCAT(name, ' ', age), CONCAT_WS('-', 'a', 'b'), LEN(name), UPPER(name) FROM people
GO
SELECT FORMAT(GETDATE(), 'yyyy-MM-dd'), FORMAT(1234.5, 'N2'), FORMAT(1234.5, 'C')
GO
SELECT CONVERT(VARCHAR(10), GETDATE(), 120), CONVERT(VARCHAR, GETDATE(), 103)
GO
SELECT DATEADD(day, 1, '2020-01-31'), DATEDIFF(day, '2020-01-01', '2020-02-01'), DATEPART(year, GETDATE()), DATENAME(month, GETDATE()), EOMONTH('2020-02-01')
GO
SELECT ISNULL(age, 0), COALESCE(age, 1), NULLIF(age, 30), IIF(age > 30, 1, 0) FROM people
GO
SELECT NEWID()
GO
SELECT RAND(), ABS(-1), ROUND(1.234, 2), CEILING(1.2), FLOOR(1.8), POWER(2, 3), SQRT(4.0)
GO
SELECT SUBSTRING('hello', 2, 3), CHARINDEX('l', 'hello'), REPLACE('hello', 'l', 'L'), REVERSE('abc'), LEFT('abc', 1), RIGHT('abc', 1), LTRIM(' a'), RTRIM('a '), TRIM(' a '), STUFF('abc', 2, 1, 'X'), REPLICATE('a', 3)
GO
SELECT TRY_CAST('x' AS INT), TRY_CONVERT(INT, '5'), CAST('5' AS INT), PARSE('5' AS INT), TRY_PARSE('x' AS INT)
GO
UPDATE people SET age = 31 WHERE name = 'Ann'
GO
DELETE FROM orders WHERE id = 3
GO
SELECT COUNT(*) FROM people
GO
SELECT COUNT(DISTINCT age), AVG(age), MIN(age), MAX(age) FROM people
GO
SELECT DISTINCT age FROM people
GO
SELECT * FROM people WHERE name LIKE 'A%' AND age BETWEEN 20 AND 40 AND id IN (1,2,3)
GO
SELECT * FROM people WHERE EXISTS (SELECT 1 FROM orders WHERE person_id = people.id)
GO
SELECT * FROM people ORDER BY id OFFSET 1 ROWS FETCH NEXT 1 ROWS ONLY
GO
WITH c AS (SELECT 1 AS n UNION ALL SELECT n + 1 FROM c WHERE n < 5) SELECT * FROM c
GO
SELECT * FROM people FOR JSON AUTO
GO
SELECT id, name FROM people FOR JSON PATH, ROOT('people')
GO
SELECT id, name FROM people FOR XML PATH('person'), ROOT('people')
GO
SELECT id, name FROM people FOR XML AUTO
GO
SELECT JSON_VALUE('{"a":{"b":1}}', '$.a.b'), JSON_QUERY('{"a":{"b":1}}', '$.a'), ISJSON('{}')
GO
SELECT JSON_MODIFY('{"a":1}', '$.a', 2)
GO
SELECT * FROM OPENJSON('{"a":1,"b":"x"}')
GO
SELECT * FROM OPENJSON('[{"id":1,"name":"x"},{"id":2,"name":"y"}]') WITH (id INT '$.id', name NVARCHAR(50) '$.name')
GO
CREATE VIEW adults AS SELECT * FROM people WHERE age >= 18
GO
SELECT * FROM adults
GO
sp_helptext adults
GO
CREATE PROCEDURE get_person @id INT AS BEGIN SET NOCOUNT ON; SELECT * FROM people WHERE id = @id; END
GO
EXEC get_person 1
GO
EXEC get_person @id = 2
GO
EXEC sp_helptext 'get_person'
GO
ALTER PROCEDURE get_person @id INT = 1 AS SELECT name FROM people WHERE id = @id
GO
CREATE OR ALTER PROCEDURE get_person @id INT = 1 AS SELECT name, age FROM people WHERE id = @id
GO
CREATE FUNCTION dbo.twice (@n INT) RETURNS INT AS BEGIN RETURN @n * 2 END
GO
SELECT dbo.twice(4)
GO
SELECT name, dbo.twice(age) FROM people
GO
CREATE FUNCTION dbo.orders_of (@id INT) RETURNS TABLE AS RETURN (SELECT * FROM orders WHERE person_id = @id)
GO
SELECT * FROM dbo.orders_of(1)
GO
SELECT p.name, o.total FROM people p CROSS APPLY dbo.orders_of(p.id) o
GO
CREATE FUNCTION dbo.numbers (@n INT) RETURNS @t TABLE (n INT) AS BEGIN DECLARE @i INT = 1; WHILE @i <= @n BEGIN INSERT @t VALUES (@i); SET @i += 1 END; RETURN END
GO
SELECT * FROM dbo.numbers(3)
GO
DROP FUNCTION dbo.twice
GO
CREATE TRIGGER people_ai ON people AFTER INSERT AS BEGIN INSERT orders (id, person_id, total) SELECT id + 100, id, 0 FROM inserted END
GO
INSERT people (name) VALUES ('Dan')
GO
SELECT id, person_id FROM orders WHERE id > 100
GO
CREATE TRIGGER people_au ON people AFTER UPDATE AS IF UPDATE(age) PRINT 'age changed'
GO
UPDATE people SET age = 5 WHERE name = 'Dan'
GO
DROP TRIGGER people_ai
GO
DROP TRIGGER people_au
GO
DECLARE c CURSOR FOR SELECT name FROM people; DECLARE @n NVARCHAR(100); OPEN c; FETCH NEXT FROM c INTO @n; WHILE @@FETCH_STATUS = 0 BEGIN PRINT @n; FETCH NEXT FROM c INTO @n END; CLOSE c; DEALLOCATE c
GO
CREATE SEQUENCE s START WITH 1 INCREMENT BY 1
GO
SELECT NEXT VALUE FOR s
GO
CREATE INDEX ix_name ON people (name)
GO
CREATE UNIQUE NONCLUSTERED INDEX ux ON people (name, id) INCLUDE (age)
GO
EXEC sp_helpindex 'people'
GO
DROP INDEX ix_name ON people
GO
ALTER TABLE people ADD email VARCHAR(50) NULL
GO
ALTER TABLE people ADD active BIT NOT NULL CONSTRAINT df_active DEFAULT 1
GO
ALTER TABLE people ALTER COLUMN email NVARCHAR(100)
GO
ALTER TABLE people DROP COLUMN email
GO
EXEC sp_rename 'people.name', 'full_name', 'COLUMN'
GO
SELECT full_name FROM people
GO
EXEC sp_rename 'people.full_name', 'name', 'COLUMN'
GO
EXEC sp_rename 'orders', 'purchases'
GO
SELECT * FROM purchases
GO
EXEC sp_rename 'purchases', 'orders'
GO
BEGIN TRANSACTION; UPDATE people SET age = 1; ROLLBACK
GO
BEGIN TRY SELECT 1/0 END TRY BEGIN CATCH SELECT ERROR_NUMBER(), ERROR_MESSAGE(), ERROR_LINE() END CATCH
GO
-- error 50001
THROW 50001, 'mine', 1
GO
-- error 50000
RAISERROR('hello %s %d', 16, 1, 'x', 5)
GO
PRINT 'Hello, world'
GO
DECLARE @t TABLE (a INT); INSERT @t VALUES (1); SELECT * FROM @t
GO
SELECT * INTO #copy FROM people; SELECT COUNT(*) FROM #copy; DROP TABLE #copy
GO
MERGE people AS t USING (SELECT 1 AS id, 'Zed' AS name) AS s ON t.id = s.id WHEN MATCHED THEN UPDATE SET name = s.name WHEN NOT MATCHED THEN INSERT (name) VALUES (s.name);
GO
SELECT * FROM (SELECT id, age FROM people) src PIVOT (SUM(age) FOR id IN ([1],[2])) p
GO
SELECT name, what, val FROM (SELECT name, CAST(age AS INT) a, id b FROM people) p UNPIVOT (val FOR what IN (a, b)) u
GO
SELECT age, COUNT(*) FROM people GROUP BY ROLLUP(age)
GO
SELECT age, active, COUNT(*) FROM people GROUP BY GROUPING SETS ((age), (active), ())
GO
SELECT age, active, COUNT(*) FROM people GROUP BY CUBE(age, active)
GO
SELECT SCOPE_IDENTITY(), @@IDENTITY, IDENT_CURRENT('people')
GO
DBCC CHECKIDENT ('people', RESEED, 100)
GO
SET IDENTITY_INSERT people ON; INSERT people (id, name) VALUES (500, 'x'); SET IDENTITY_INSERT people OFF
GO
TRUNCATE TABLE orders
GO
SELECT SUSER_NAME(), USER_NAME(), ORIGINAL_LOGIN(), IS_SRVROLEMEMBER('sysadmin'), SYSTEM_USER, CURRENT_USER
GO
CREATE LOGIN joe WITH PASSWORD = 'Str0ng!Pass'
GO
CREATE USER joe FOR LOGIN joe
GO
GRANT SELECT ON people TO joe
GO
ALTER ROLE db_datareader ADD MEMBER joe
GO
EXEC sp_addrolemember 'db_datawriter', 'joe'
GO
REVOKE SELECT ON people FROM joe
GO
SELECT name, type_desc FROM sys.database_principals
GO
SELECT name FROM sys.server_principals
GO
SELECT name FROM sys.sql_logins
GO
EXEC sp_helpuser
GO
EXEC sp_helpdb
GO
EXEC sp_helpdb 'app'
GO
SELECT * FROM sys.dm_exec_sessions WHERE is_user_process = 1
GO
SELECT * FROM sys.dm_exec_connections
GO
SELECT * FROM sys.dm_exec_requests
GO
SELECT session_id, text FROM sys.dm_exec_requests r CROSS APPLY sys.dm_exec_sql_text(r.sql_handle) t
GO
SELECT * FROM sys.configurations
GO
EXEC sp_configure
GO
EXEC sp_configure 'show advanced options', 1; RECONFIGURE
GO
SELECT SERVERPROPERTY('ProductVersion'), SERVERPROPERTY('Edition'), SERVERPROPERTY('ProductLevel')
GO
SELECT * FROM sys.indexes WHERE object_id = OBJECT_ID('people')
GO
SELECT * FROM sys.schemas
GO
SELECT * FROM sys.types
GO
SELECT OBJECT_NAME(object_id), rows FROM sys.partitions
GO
SELECT * FROM sys.foreign_keys
GO
SELECT definition FROM sys.sql_modules
GO
SELECT OBJECT_DEFINITION(OBJECT_ID('get_person'))
GO
CREATE DATABASE shop
GO
USE shop
GO
CREATE SCHEMA sales
GO
CREATE TABLE sales.item (id INT)
GO
USE app
GO
DROP DATABASE shop
GO
-- error 208
SELECT * FROM nosuch
GO
-- error 207
SELECT nosuch FROM people
GO
SET STATISTICS IO ON; SELECT 1; SET STATISTICS IO OFF
GO
SET STATISTICS TIME ON
GO
SET NOCOUNT ON
GO
SET SHOWPLAN_TEXT OFF
GO
BACKUP DATABASE app TO DISK = 'app.bak'
GO
WAITFOR DELAY '00:00:00.01'
GO
SELECT * FROM sys.dm_os_wait_stats
GO
SELECT DATALENGTH(N'abc'), ASCII('a'), CHAR(65), UNICODE(N'a'), NCHAR(65), QUOTENAME('a b'), SOUNDEX('Robert'), DIFFERENCE('Robert','Rupert'), PATINDEX('%b%', 'abc'), SPACE(2), STR(1.5, 5, 1), TRANSLATE('abc','ab','xy')
GO
SELECT GREATEST(1,2,3), LEAST(1,2,3), CHOOSE(2,'a','b')
GO
SELECT * FROM GENERATE_SERIES(1, 5)
GO
SELECT CAST('<a><b>1</b></a>' AS XML).value('(/a/b)[1]', 'int')
GO
SELECT * FROM people WITH (NOLOCK)
GO
SELECT * FROM people OPTION (RECOMPILE)
GO
SELECT TOP 1 WITH TIES * FROM people ORDER BY age
GO
SELECT a.*, b.* FROM people a CROSS JOIN orders b
GO
SELECT id FROM people UNION SELECT id FROM orders
GO
SELECT id FROM people EXCEPT SELECT id FROM orders
GO
INSERT people (name) OUTPUT inserted.id VALUES ('Eve')
GO
DELETE TOP (1) FROM people OUTPUT deleted.* WHERE name = 'Eve'
GO
EXEC ('SELECT 1 AS one')
GO
EXEC sp_executesql N'SELECT @x AS x', N'@x INT', @x = 5
GO
DECLARE @sql NVARCHAR(MAX) = N'SELECT 1'; EXEC (@sql)
GO
CREATE SYNONYM folk FOR people
GO
SELECT * FROM folk
GO
CREATE TYPE phone FROM VARCHAR(20)
GO
DROP VIEW IF EXISTS adults
GO
DROP PROCEDURE get_person
GO
-- error 3726
IF OBJECT_ID('people', 'U') IS NOT NULL DROP TABLE people
GO
DROP TABLE IF EXISTS orders
GO
DROP TABLE people
GO
-- error 6106
KILL 9999
GO
-- error 40517
SHUTDOWN
GO
-- error 102
SELECT 1 GO
GO
-- error 2812
show databases
GO
-- error 102
SELECT * FROM people LIMIT 10
GO
-- error 2812
DESCRIBE people
