// SPDX-License-Identifier: Apache-2.0
package dev.leasehold.cli.view;

import dev.leasehold.console.Printable;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;

/** Columns of text, each as wide as its widest cell; the last is not padded. */
public final class Table {
  private final List<List<String>> rows = new ArrayList<>();

  /** Creates a table with these column headings. */
  public Table(String... header) {
    rows.add(List.of(header));
  }

  /** Adds a row. */
  public void row(String... cells) {
    List<String> row = Arrays.asList(cells.clone());
    row.replaceAll(Printable::line);
    rows.add(row);
  }

  /** Returns the table with one line for each row; empty if it has only the header. */
  public Optional<String> text() {
    if (rows.size() == 1) {
      return Optional.empty();
    }
    int columns = rows.getFirst().size();
    int[] widths = new int[columns];
    for (List<String> row : rows) {
      for (int i = 0; i < columns; i++) {
        widths[i] = Math.max(widths[i], row.get(i).length());
      }
    }
    StringBuilder lines = new StringBuilder();
    for (List<String> row : rows) {
      StringBuilder text = new StringBuilder();
      for (int i = 0; i < columns - 1; i++) {
        text.append(row.get(i)).repeat(' ', widths[i] - row.get(i).length() + 2);
      }
      lines.append(text.append(row.getLast()).toString().stripTrailing()).append('\n');
    }
    return Optional.of(lines.toString());
  }
}
