"""The migrations give the tables that the service's queries assume."""

from __future__ import annotations

import sqlalchemy as sa
from alembic.migration import MigrationContext
from alembic.operations import Operations

from exchange.services.funding.schema import ADDITIONS, ADDRESS_SALT, MIGRATIONS, TABLES


def layout(db):
    found = sa.inspect(db)
    return {
        table: (
            {
                row["name"]: (str(row["type"]), row["primary_key"])
                for row in found.get_columns(table)
            },
            sorted(row["column_names"] for row in found.get_indexes(table)),
            sorted(row["column_names"] for row in found.get_unique_constraints(table)),
        )
        for table in found.get_table_names()
    }


def test_the_migrations_create_each_column_key_and_index():
    with sa.create_engine("sqlite://").begin() as db:
        TABLES.create_all(db)
        declared = layout(db)
        TABLES.drop_all(db)
        for migration in (*MIGRATIONS, *ADDITIONS):
            migration(Operations(MigrationContext.configure(db)))
        assert layout(db) == declared
        assert len(db.execute(ADDRESS_SALT.select()).scalar_one()) == 32
