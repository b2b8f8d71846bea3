#!/usr/bin/perl
# SPDX-License-Identifier: Apache-2.0
# order.pl DISK...: on the NFS server, one line for each disk: who wrote it, in the order of its records, and when each
# writer began. A writer who comes again after another one, or a hole, is a write that landed late.
use strict;
use warnings;

for my $disk (@ARGV) {
  open(my $file, '<:raw', $disk) or die "$disk: $!\n";
  my (@writers, %seen, $late);
  my $hole = 0;
  while ($hole < 500 && read($file, my $record, 4096)) {
    my ($name, $time) = $record =~ /^(\w+) ([\d.]+)/;
    if (!$name) { $hole++; next; }
    next if !$hole && @writers && $writers[-1][0] eq $name;
    $late = 1 if $hole || $seen{$name}++;
    $hole = 0;
    push @writers, [$name, $time];
  }
  $disk =~ s!.*/!!;
  print join(' ', $disk, $late ? 'LATE' : 'ok', map { "$_->[0]:$_->[1]" } @writers), "\n";
}
