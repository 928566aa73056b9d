"""Results as rows. Only frames need pandas."""
from collections.abc import Iterable, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import pandas


class Table(list[dict[str, Any]]):
    """A list of rows, each a dict. `columns` names the columns of a table that may be empty."""

    def __init__(self, rows: Iterable[dict[str, Any]] = (), columns: Sequence[str] | None = None) -> None:
        super().__init__(rows)
        self._columns = columns

    def frame(self) -> "pandas.DataFrame":
        """The rows as a pandas frame."""
        try:
            import pandas
        except ImportError as error:
            raise ImportError("frames need pandas: pip install pandas, or use the table as a list of dicts") from error
        return pandas.DataFrame(list(self), columns=self._columns)
