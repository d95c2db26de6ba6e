#!/usr/bin/env perl
# Copies an LMDB of LightningDB's package from standard input to standard output, and changes the copy so that the tests can load it here.
#   lmdb.pl linux   liblmdb.so asks for one symbol of glibc 2.38, whose older twin does the same
#   lmdb.pl wine    lmdb.dll lengthens its file by a call that Wine refuses, and that is needless there, because WineFile.cs has done it
use strict;
use warnings;

binmode STDIN;
binmode STDOUT;
my $file = do { local $/; <STDIN> };

sub place_of {
    my ($bytes) = @_;
    my $at = index $file, $bytes;
    die "lmdb.pl: this is not the expected library\n" if $at < 0;
    return $at;
}

sub rename_import {
    my ($old, $new) = @_;
    substr($file, place_of("$old\0"), length $old) = pack 'a' . length $old, $new;
}

if ("@ARGV" eq 'linux') {
    rename_import '__isoc23_strtol', 'strtol';

    # A needed version begins with the hash of its name, and has the name's offset 8 bytes later. These are GLIBC_2.38 and GLIBC_2.2.5.
    my ($newer, $older) = map { place_of pack 'V', $_ } 0x069691b8, 0x09691a75;
    substr($file, $newer + $_, 4) = substr $file, $older + $_, 4 for 0, 8;
} elsif ("@ARGV" eq 'wine') {
    rename_import 'VirtualAlloc', 'GetVersion';
} else {
    die "usage: lmdb.pl linux|wine\n";
}

print $file;
