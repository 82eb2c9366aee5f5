# Links each pkg-config module.
project('consumer', 'c')

foreach module : ['gossip', 'gossip-static']
  executable('dependency-' + module, '../consumer.c', dependencies: dependency(module, method: 'pkg-config'))
endforeach
